apiVersion: v2
name: foci-csi
description: A CSI driver that provides Foci file systems as ReadWriteMany volumes
type: application
version: 0.10.0
appVersion: "0.10.0"
