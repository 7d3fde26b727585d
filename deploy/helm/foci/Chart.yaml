apiVersion: v2
name: foci
description: Foci, a masterless, append-only object store
type: application
version: 0.10.0
appVersion: "0.10.0"
