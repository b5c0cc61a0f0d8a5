// Runs the S3 conformance tests of the Versity S3 Gateway against the endpoint that the AWS_* variables name, and prints a line of JSON for
// each: its name, and the error if it failed. Arguments: a regular expression for the names of those to run, and the domain of websites.
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"os"
	"regexp"
	"slices"
	"sync"

	"github.com/versity/versitygw/tests/integration"
)

// What the gateway has beside S3: a program to make users, modes of it. What it lacks on purpose; and what follows from keeping objects as files.
var notS3 = regexp.MustCompile(`^(IAM|NoAclMode|CORSMiddleware)_|_data_integrity_etag$|_not_implemented$` +
	`|_name_too_long$|_overwrite_(\w+_)?(dir|file)_obj|^PutObject_(dir_obj_with_data|with_slashes)$|^CreateMultipartUpload_dir_obj$` +
	`|^DeleteObject_directory_not_empty$`)

// For these the store would ask hosts that the tests did not start, on the internet or at random loopback addresses, for the keys of OpenID
// providers. `test/cluster/identities/roles.test.ts` has a provider of its own.
var asksOthers = regexp.MustCompile(`OpenIDConnect|WebIdentity|^S3IAMSession_|^IAMAccessControl_(TrustPolicy|CrossIdentity|Role)` +
	`|^IAMAccessControl_Condition(Binary|Bool|Date|ForA|IfExistsTrust|MultipleOperator|NullOperatorClaim|Numeric)`)

// Tests that look at all buckets run alone, before others leave some behind. One wants that there are none.
var phases = []struct {
	names  *regexp.Regexp
	atOnce int
}{
	{regexp.MustCompile(`^ListBuckets_empty_`), 1},
	{regexp.MustCompile(`^ListBuckets_`), 1},
	{regexp.MustCompile(``), 8}, // They wait for the store most of the time.
}

// A store on a busy machine answers 503, or too late. Clients then try again; those of the suite do not, so the whole test is run again.
const attempts = 5

var temporary = regexp.MustCompile(`StatusCode: (503|0),|deadline exceeded`)

type result struct {
	Name  string `json:"name"`
	Error string `json:"error,omitempty"`
}

// Resolves every name to this address (IPv4), as websites have names. The resolver speaks DNS over TCP with a goroutine of this process.
func allNamesAre(address netip.Addr) *net.Resolver {
	const headerBytes, typeAndClass = 12, 4
	answer := func(server net.Conn) {
		defer server.Close()
		var length [2]byte
		for {
			if _, err := io.ReadFull(server, length[:]); err != nil {
				return
			}
			query := make([]byte, binary.BigEndian.Uint16(length[:]))
			if _, err := io.ReadFull(server, query); err != nil {
				return
			}
			end := headerBytes + bytes.IndexByte(query[headerBytes:], 0) + 1 + typeAndClass
			reply := append([]byte{query[0], query[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[headerBytes:end]...)
			if query[end-typeAndClass+1] == 1 { // A
				reply[7] = 1
				reply = append(reply, 0xc0, headerBytes, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4)
				reply = append(reply, address.AsSlice()...)
			}
			if _, err := server.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...)); err != nil {
				return
			}
		}
	}
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answer(server)
		return client, nil
	}}
}

func main() {
	wanted := regexp.MustCompile(os.Args[1])
	// The tests report on the standard output too, in lines that mix.
	output := json.NewEncoder(os.Stdout)
	nowhere, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		log.Fatal(err)
	}
	os.Stdout = nowhere

	tests := integration.GetIntTests()
	// These the suite forgets to name.
	tests["ListObjects_exceeding_max_keys"] = integration.ListObjects_exceeding_max_keys
	tests["ListObjectsV2_exceeding_max_keys"] = integration.ListObjectsV2_exceeding_max_keys
	tests["ListParts_exceeding_max_parts"] = integration.ListParts_exceeding_max_parts
	tests["ListMultipartUploads_delimiter_no_matches"] = integration.ListMultipartUploads_delimiter_no_matches
	maps.DeleteFunc(tests, func(name string, _ integration.IntTest) bool {
		return notS3.MatchString(name) || asksOthers.MatchString(name) || !wanted.MatchString(name)
	})

	endpoint, err := url.Parse(os.Getenv("AWS_ENDPOINT_URL"))
	if err != nil {
		log.Fatal(err)
	}
	net.DefaultResolver = allNamesAre(netip.MustParseAddr(endpoint.Hostname()))

	store := integration.NewS3Conf(
		integration.WithAccess(os.Getenv("AWS_ACCESS_KEY_ID")),
		integration.WithSecret(os.Getenv("AWS_SECRET_ACCESS_KEY")),
		integration.WithRegion(os.Getenv("AWS_REGION")),
		integration.WithEndpoint(os.Getenv("AWS_ENDPOINT_URL")),
		integration.WithWebsiteScheme(endpoint.Scheme),
		integration.WithWebsiteDomain(os.Args[2]),
		integration.WithWebsitePort(endpoint.Port()),
		// Buckets are emptied of their versions too when a test is done.
		integration.WithVersioningEnabled(),
	)
	var printing sync.Mutex
	run := func(name string) {
		outcome := result{Name: name}
		defer func() {
			// A test may take for granted what a reply lacks.
			if cause := recover(); cause != nil {
				outcome.Error = fmt.Sprint("panic: ", cause)
			}
			printing.Lock()
			defer printing.Unlock()
			if err := output.Encode(outcome); err != nil {
				log.Fatal(err)
			}
		}()
		for range attempts {
			outcome.Error = ""
			err := tests[name](store)
			if err == nil {
				break
			}
			outcome.Error = err.Error()
			if !temporary.MatchString(outcome.Error) {
				break
			}
		}
	}

	todo := slices.Sorted(maps.Keys(tests))
	for _, phase := range phases {
		names := make(chan string)
		var workers sync.WaitGroup
		for range phase.atOnce {
			workers.Go(func() {
				for name := range names {
					run(name)
				}
			})
		}
		var later []string
		for _, name := range todo {
			if phase.names.MatchString(name) {
				names <- name
			} else {
				later = append(later, name)
			}
		}
		todo = later
		close(names)
		workers.Wait()
	}
}
