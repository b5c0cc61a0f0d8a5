/** The quick start as a shell script, for a machine on which the npm package and the wheel are installed. */
const CLIENT = `
import os, subprocess, botocore.session, openlake
botocore.session.get_session().create_client("s3").create_bucket(Bucket="first")
client, body = openlake.Client(), os.urandom(9 << 20)
client.put_from("s3://first/before", body)
subprocess.run("openlake local stop-node p0-2 --signal KILL".split(), check=True)
client.put_from("s3://first/after", body)
is_same = all(client.get(f"s3://first/{key}") == body for key in ("before", "after"))
print("same" if is_same else "different", "on", os.uname().machine, "with", os.confstr("CS_GNU_LIBC_VERSION"))`;

export const QUICK_START: string = `
PATH=$PWD/node_modules/.bin:$PATH
openlake up --detach
trap 'openlake down' EXIT
. .openlake/env
python3 -c '${CLIENT}'
openlake local start-node p0-2
`;
