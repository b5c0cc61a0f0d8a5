name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
env:
  CARGO_INCREMENTAL: "0"
jobs:
  all:
    # The tools and images need about 100 GB of disk, which the standard runners lack.
    if: vars.LARGE_RUNNER != ''
    runs-on: ${{ vars.LARGE_RUNNER }}
    timeout-minutes: 360
    container:
      # The tests need root, Go and Debian's packages, and create namespaces, cgroups and loop devices.
      image: golang:1.27-bookworm
      options: --privileged --init --cgroupns host
      volumes:
        # An overlay filesystem cannot hold drives or other overlays.
        - /mnt/openlake-cache:/cache
        - /mnt/openlake-tmp:/tmp
        - /dev:/dev
    env:
      OPENLAKE_TEST_CACHE: /cache
    steps:
      - name: Open /tmp, which Docker created for root alone, to apt's own user
        run: chmod 1777 /tmp
      - uses: actions/checkout@v6
        with:
          # The upgrade tests build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - name: Trust the checkout, which belongs to another user
        run: git config --system safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/toolchains
      - name: Install what unpacks micromamba
        run: apt-get update && apt-get install -y bzip2
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # It draws a new seed, and prints the command that repeats the run.
      - run: npm run test:all -- --fail-on-skip
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: test-results
          path: .test-results/latest/
          include-hidden-files: true
