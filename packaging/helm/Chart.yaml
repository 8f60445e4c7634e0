apiVersion: v2
name: holdwater
description: Messaging, streams, key-value buckets and objects in one replicated server
type: application
version: 0.1.0
kubeVersion: ">=1.30.0-0"
