#!/bin/sh
# Pushes the images and charts of the release in this folder to a registry, and points the folder's charts and manifests to these images.
set -eu

usage() {
  cat <<'END'
Usage: sh push.sh [--check] REGISTRY

Pushes the images REGISTRY/node and REGISTRY/operator, and the charts REGISTRY/openlake-operator and REGISTRY/openlake-cluster.
Then rewrites the charts and YAML files in this folder to name these images, and updates SHA256SUMS.

  REGISTRY  a host with an optional port and path, such as registry.example.com/openlake; with http:// if it has no TLS
  --check   only checks the form of REGISTRY, and that the tools are installed

Needs skopeo and Helm 3.13 or newer. Sign in first with `skopeo login` and `helm registry login`, or with `docker login`.
END
}

fail() {
  printf 'push.sh: %s\n' "$1" >&2
  exit 1
}

checksums() {
  if command -v sha256sum >/dev/null; then sha256sum "$@"; else shasum -a 256 "$@"; fi
}

is_check=false
case ${1-} in
  -h | --help) usage && exit ;;
  --check) is_check=true && shift ;;
esac
[ $# -eq 1 ] || { usage >&2 && exit 2; }

# Repository names are lowercase, although the names of accounts often are not.
given=$(printf %s "$1" | tr '[:upper:]' '[:lower:]')
registry=$(printf %s "$given" | sed -E 's,^(https?|oci|docker)://,,; s,/+$,,')
# Without a dot or a port, container runtimes would take the host for an account on Docker Hub.
label='[a-z0-9]([-a-z0-9]*[a-z0-9])?'
host="(localhost|$label(\\.$label)+)(:[0-9]{1,5})?|$label:[0-9]{1,5}"
if [ "${#registry}" -gt 230 ] || [ "$(printf '%s\n' "$registry" | grep -Evxc "($host)(/[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*)*")" != 0 ]; then
  fail "the registry is '$1': expected HOST[:PORT][/PATH] without a tag, such as registry.example.com/openlake"
fi
skopeo_option='' helm_option=''
case $given in http://*) skopeo_option=--dest-tls-verify=false helm_option=--plain-http ;; esac
command -v skopeo >/dev/null || fail 'skopeo is not installed: install the package skopeo'
command -v helm >/dev/null || fail 'helm is not installed: see https://helm.sh/docs/intro/install/'
if $is_check; then exit; fi

cd -- "$(dirname -- "$0")"
[ -f SHA256SUMS ] || fail "$PWD has no SHA256SUMS: expected this script in a release folder"
[ -w . ] || fail "$PWD is not writable: copy the release to a directory of your own"
version=$(sed -n 's/^.*  openlake-node-\(.*\)\.oci\.tar$/\1/p' SHA256SUMS)
charts="openlake-operator-$version.tgz openlake-cluster-$version.tgz"
manifests='install.yaml trial.yaml one-node.yaml'
# The examples are there to be edited, so they are not verified.
for file in "openlake-node-$version.oci.tar" "openlake-operator-$version.oci.tar" $charts install.yaml; do
  [ -f "$file" ] || fail "$file is missing in $PWD"
  grep -Fqx "$(checksums "$file")" SHA256SUMS || fail "$file does not match SHA256SUMS: get it again"
done

# The folder changes only after everything is pushed.
draft=$(mktemp -d)
trap 'rm -rf "$draft"' EXIT
trap 'exit 130' INT TERM
previous=$(sed -n 's,^ *image: \(.*\)/operator:.*$,\1,p' install.yaml | sed 's/\./\\./g; q')
point() {
  sed -E "s,^( *(repository|image|default): )$previous/(node|operator)(:.*)?\$,\\1$registry/\\3\\4," "$1" >"$draft/pointed"
  mv "$draft/pointed" "$2"
}
for file in $manifests; do
  if [ -f "$file" ]; then point "$file" "$draft/$file"; fi
done
for chart in operator cluster; do
  tar -xzf "openlake-$chart-$version.tgz" -C "$draft"
  for file in "$draft/openlake-$chart/values.yaml" "$draft/openlake-$chart"/files/crds/*.yaml; do
    if [ -f "$file" ]; then point "$file" "$file"; fi
  done
  helm package "$draft/openlake-$chart" --destination "$draft" >/dev/null
done

hint="check the address and that you are signed in; a registry without TLS needs http://"
for image in node operator; do
  echo "Pushing $registry/$image:$version"
  skopeo copy --quiet --all $skopeo_option "oci-archive:openlake-$image-$version.oci.tar" "docker://$registry/$image:$version" ||
    fail "cannot push to $registry/$image: $hint"
done
for file in $charts; do
  helm push $helm_option "$draft/$file" "oci://$registry" || fail "cannot push $file to $registry: $hint"
done

for file in $charts $manifests; do
  [ -f "$draft/$file" ] || continue
  mv -f "$draft/$file" "$file"
  { grep -v "  $file\$" SHA256SUMS && checksums "$file"; } | LC_ALL=C sort -k 2 >"$draft/sums"
  mv -f "$draft/sums" SHA256SUMS
done
echo "The charts and YAML files in $PWD now name the images in $registry."
