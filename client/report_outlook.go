// Code generated from internal/protocol/report/outlook.go. DO NOT EDIT.

package client

import "time"

// Expiry describes a certificate or a credential that stops working at a known time.
type Expiry struct {
	// What is one of the Expiring constants. A later release may report other values.
	What string `json:"what"`
	// Owner names the destination or the OpenID provider, or the file of a client's credential. It is empty otherwise.
	Owner   string    `json:"owner,omitempty"`
	Subject string    `json:"subject,omitempty"` // Subject is the common name of a certificate.
	Ends    time.Time `json:"ends"`
	// Lifetime is the time from the issue to Ends, or zero if it is unknown.
	Lifetime time.Duration `json:"lifetime_ns,omitempty"`
	// Manual reports that there is no sign of an automatic renewal.
	Manual bool `json:"manual,omitempty"`
}

// The values of [Expiry.What].
const (
	ExpiringS3Certificate      = "S3 certificate"
	ExpiringConsoleCertificate = "console certificate"
	ExpiringAuthority          = "certificate authority"
	ExpiringCertificateFile    = "certificate file" // A node could not store its renewed certificate.
	ExpiringCredential         = "credential"
	ExpiringDestinationSecret  = "secret of destination"
	ExpiringDestinationCA      = "CA certificate of destination"
	ExpiringProviderToken      = "bearer token of provider"
	ExpiringProviderCA         = "CA certificate of provider"
)

// DirectoryReport describes the directory in which a node keeps its identity and the layout.
type DirectoryReport struct {
	Path  string `json:"path"`
	Free  uint64 `json:"free_bytes"`
	Total uint64 `json:"total_bytes"` // Total is zero if the file system cannot be measured.
	// WriteError says why the last test write has failed, or is empty.
	WriteError string `json:"write_error,omitempty"`
}

// GrowthReport says how fast a backend fills its disk.
type GrowthReport struct {
	// Known is false until the node has observed the backend's group for a day.
	Known  bool  `json:"known"`
	PerDay int64 `json:"bytes_per_day"`
	// Device is equal for backends that share their free space. Free is that space, without the reserve.
	Device uint64 `json:"device,string"`
	Free   uint64 `json:"free_bytes"`
	// Total is the size of the disk, or the disk's limit. Limited reports that the disk has a limit.
	Total   uint64 `json:"total_bytes,omitempty"`
	Limited bool   `json:"limited,omitempty"`
	// Reclaimable is the part of the backend's log that compaction is expected to free.
	Reclaimable uint64 `json:"reclaimable_bytes"`
}
