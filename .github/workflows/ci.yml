# This workflow has not been run on GitHub. .ci/run holds all of the steps, and runs on Debian 12 and 13.
name: CI
on: [push, pull_request]
permissions:
  contents: read
jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: buildpack-deps:trixie-scm # Debian 13 with git, without which the checkout has no history
      options: --init --privileged # some tests make network namespaces and loop devices
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the tests read earlier releases from git
      - run: ./.ci/run
        env: # the checkout belongs to another user than the container's
          GIT_CONFIG_COUNT: 1
          GIT_CONFIG_KEY_0: safe.directory
          GIT_CONFIG_VALUE_0: "*"
