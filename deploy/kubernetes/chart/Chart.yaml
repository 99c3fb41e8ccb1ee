apiVersion: v2
name: kvorum
description: A distributed key-value store for coordination data on NATS, with etcd's API
type: application
version: 0.11.0
appVersion: 0.11.0
home: https://github.com/kvorum/kvorum
kubeVersion: ">=1.27.0-0"
