// One round of small requests from the MinIO SDK for Go. Like most applications, it sends each request by itself, whereas those of
// `openlake bench` arrive in bursts that a server handles together. Takes the round and prints a ClientReport (measure.ts), both as JSON.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"log"
	random "math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

var round struct {
	Operation, Bucket, Prefix                           string
	Endpoints                                           []string
	Seconds                                             float64
	SizeBytes, Objects, Concurrency, Count, MaxAttempts int64
	// Of the operation "range".
	RangeBytes int64
	// The round lasts beyond its seconds until this many requests have begun.
	MinRequests int64
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func request(client minio.Core, body []byte) {
	// The load generator's key names, so that its fill serves the reads.
	key := fmt.Sprintf("%s%010d", round.Prefix, random.Int64N(round.Objects))
	if round.Operation == "put" {
		must(client.Client.PutObject(context.Background(), round.Bucket, key, bytes.NewReader(body), round.SizeBytes, minio.PutObjectOptions{}))
		return
	}
	options, expectedBytes := minio.GetObjectOptions{}, round.SizeBytes
	if round.Operation == "range" {
		start := random.Int64N(round.SizeBytes - round.RangeBytes + 1)
		must(0, options.SetRange(start, start+round.RangeBytes-1))
		expectedBytes = round.RangeBytes
	}
	object, _, _, err := client.GetObject(context.Background(), round.Bucket, key, options)
	defer must(object, err).Close()
	if size := must(io.Copy(io.Discard, object)); size != expectedBytes {
		log.Fatalf("%s returned %d bytes: expected %d", key, size, expectedBytes)
	}
}

func mayBegin(number int64, elapsed time.Duration) bool {
	return (elapsed.Seconds() < round.Seconds || number <= round.MinRequests) && (round.Count == 0 || number <= round.Count)
}

func main() {
	must(0, json.Unmarshal([]byte(os.Args[1]), &round))
	var body []byte
	if round.Operation == "put" {
		body = make([]byte, round.SizeBytes)
		must(rand.Read(body))
	}
	var workers sync.WaitGroup
	var begun atomic.Int64
	latenciesUs := make([][]int64, round.Concurrency)
	started := time.Now()
	for worker := range latenciesUs {
		endpoint := must(url.Parse(round.Endpoints[worker%len(round.Endpoints)]))
		client := must(minio.NewCore(endpoint.Host, &minio.Options{
			Creds: credentials.NewEnvAWS(), Region: "us-east-1", Secure: endpoint.Scheme == "https",
			Transport: &http.Transport{DisableCompression: true}, MaxRetries: int(round.MaxAttempts),
		}))
		workers.Go(func() {
			for mayBegin(begun.Add(1), time.Since(started)) {
				sent := time.Now()
				request(*client, body)
				latenciesUs[worker] = append(latenciesUs[worker], time.Since(sent).Microseconds())
			}
		})
	}
	workers.Wait()
	sorted := slices.Sorted(slices.Values(slices.Concat(latenciesUs...)))
	units := len(sorted)
	perSecond := float64(units) / time.Since(started).Seconds()
	must(0, json.NewEncoder(os.Stdout).Encode(map[string]any{"units": units, "perSecond": perSecond, "p50Us": sorted[units/2], "p99Us": sorted[units*99/100]}))
}
