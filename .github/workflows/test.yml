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
jobs:
  linux:
    runs-on: ubuntu-24.04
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
          npm test -- --fail-on-skip
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: test-results
          path: .test-results/latest/
          include-hidden-files: true
  macos:
    runs-on: macos-15
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - run: npm run test:start
