apiVersion: v2
name: cairn
description: A Kafka-compatible replicated log
type: application
version: 0.9.0
appVersion: "0.9.0"
kubeVersion: ">=1.31.0-0"
keywords: [kafka, streaming, raft]
