# make lint. A linter is here because it finds mistakes, or because it keeps a rule of CONTRIBUTING.md.
version: "2"

run:
  timeout: 30m
  build-tags: [long]

linters:
  default: none
  enable:
    - bodyclose
    - copyloopvar
    - depguard
    - durationcheck
    - errcheck
    - errorlint
    - gosec
    - govet
    - ineffassign
    - makezero
    - misspell
    - nilerr
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
    - usetesting
    - wastedassign
  settings:
    depguard:
      # The layers of docs/architecture.md. Tests may stand on whatever they need.
      rules:
        foundation:
          files: ["${base-path}/pkg/**", "!$test"]
          list-mode: lax
          allow: [yr/pkg]
          deny: [{pkg: yr/, desc: pkg imports nothing above it}]
        parts:
          files: ["${base-path}/{scheduler,store,stream}/**", "!$test"]
          list-mode: lax
          allow: [yr/pkg, yr/scheduler, yr/store, yr/stream]
          deny: [{pkg: yr/, desc: the parts of a node stand on pkg alone}]
        node:
          files: ["${base-path}/{agent,master}/**", "!$test"]
          list-mode: lax
          allow: [yr/pkg, yr/scheduler, yr/store, yr/stream, yr/agent, yr/master]
          deny: [{pkg: yr/, desc: a node knows no workload and no client}]
        clients:
          files: ["${base-path}/sdk/go/**", "!$test"]
          list-mode: lax
          allow: [yr/pkg, yr/sdk]
          deny: [{pkg: yr/, desc: a client reaches its node through frames}]
        workloads:
          files: ["${base-path}/workloads/**", "!$test"]
          list-mode: lax
          allow: [yr/pkg, yr/sdk/go, yr/workloads]
          deny: [{pkg: yr/, desc: a workload uses its node as any program does}]
        gateway:
          files: ["${base-path}/gateway/**", "!$test"]
          list-mode: lax
          allow: [yr/pkg, yr/sdk/go, yr/workloads, yr/gateway]
          deny: [{pkg: yr/, desc: an HTTP handler only translates and does not import the agent}]
    errcheck:
      # What can only be logged, and is about to be gone anyway.
      exclude-functions:
        - (io.Closer).Close
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (*net.UnixConn).Close
        - (*net.UnixListener).Close
        - golang.org/x/sys/unix.Close
        - os.Remove
        - os.RemoveAll
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    govet:
      enable-all: true
      disable:
        - fieldalignment # order follows meaning
        - shadow         # err in an inner scope is how Go is written
    gosec:
      # The daemon is there to start programs, to open the paths it is given and to map memory.
      excludes: [G103, G204, G304, G702]
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: exported
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
    staticcheck:
      # The defaults, and: a list of ranges reads better than its negation.
      checks: [all, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -QF1001]
  exclusions:
    generated: lax
    presets: [std-error-handling]
    rules:
      - path: _test\.go
        linters: [errcheck, bodyclose]
      - path: _test\.go
        text: G(301|404|602|703) # permissions, seeded randomness, indices and paths of test data
      - path: workloads/sandboxes/guest/files\.go
        text: G703 # a sandbox's owner may name any path in it

formatters:
  enable: [gofmt]
