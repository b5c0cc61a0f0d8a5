name: Test
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: test-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true
env:
  CARGO_INCREMENTAL: "0"
jobs:
  linux:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - name: Allow the user namespaces that isolate the tests
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: Test, with enough locked memory for io_uring's registered buffers
        run: |
          sudo prlimit --pid $$ --memlock=unlimited:unlimited
          npm test -- standard 'clippy and addon types' test/model native/drive/src/lib.rs native/drive/tests/memory.rs --fail-on-skip
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: test-results-${{ matrix.runner }}
          path: .test-results/latest/
          include-hidden-files: true
  quick-start:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - run: npm run test:start
