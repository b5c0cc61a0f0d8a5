name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
  packages: write
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - name: Check that the tag names the version
        run: test "$GITHUB_REF_NAME" = "v$(node --print 'require("./package.json").version')"
      - name: Install what the arm64 files need
        run: |
          rustup target add aarch64-unknown-linux-gnu
          sudo apt-get update && sudo apt-get install --yes qemu-user-static
      # The build runs the scripts of dependencies, so it gets no token.
      - run: npm run release -- --out "$RUNNER_TEMP/release"
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          sh "$RUNNER_TEMP/release/push.sh" "ghcr.io/$GITHUB_REPOSITORY"
          # A release on GitHub has no folders.
          tar --directory "$RUNNER_TEMP/release" --create --file "$RUNNER_TEMP/release/arm64.tar" --remove-files arm64
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes 'See CHANGELOG.md. Unpack arm64.tar beside the other files.' "$RUNNER_TEMP"/release/*
