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
  - package-ecosystem: npm
    directory: /libs/typescript
    schedule: { interval: monthly }
    groups:
      npm: { patterns: ["*"] }
  - package-ecosystem: pip
    directories: [/libs/python, /tools/site]
    schedule: { interval: monthly }
    groups:
      python: { patterns: ["*"] }
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/go]
    schedule: { interval: monthly }
    groups:
      actions: { patterns: ["*"] }
