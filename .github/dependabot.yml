# Monthly updates. docs/internals/releasing.md says what to check in them.
version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /tools/*, /tests/external, /tests/kubernetes]
    schedule: { interval: monthly }
    groups:
      # Kvorum depends on internals of the excluded modules, so each gets a pull request of its own.
      go:
        patterns: ["*"]
        exclude-patterns: [github.com/nats-io/nats-server/*, github.com/dgraph-io/badger/*, go.etcd.io/raft/*]
    ignore:
      # nats-server 2.15.4 does not compile with nkeys 1.0.
      - dependency-name: github.com/nats-io/nkeys
        versions: [">= 1.0"]
      # jwt 2.10 requires nkeys 1.0.
      - dependency-name: github.com/nats-io/jwt/v2
        versions: [">= 2.10"]
  - package-ecosystem: npm
    directory: /libs/typescript
    schedule: { interval: monthly }
    groups:
      npm: { patterns: ["*"] }
    ignore:
      # typescript-eslint 8.80 accepts no TypeScript after 6.0.
      - dependency-name: typescript
        versions: [">= 6.1"]
  - package-ecosystem: pip
    directories: [/libs/python, /tools/site]
    schedule: { interval: monthly }
    groups:
      python: { patterns: ["*"] }
  - package-ecosystem: maven
    directory: /examples/java
    schedule: { interval: monthly }
    groups:
      maven: { patterns: ["*"] }
  - package-ecosystem: cargo
    directory: /examples/rust
    schedule: { interval: monthly }
    groups:
      cargo: { patterns: ["*"] }
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule: { interval: monthly }
    groups:
      actions: { patterns: ["*"] }
