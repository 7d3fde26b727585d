package archive

import "time"

// Defaults holds the cluster-wide settings that are stored in the layout.
type Defaults struct {
	Replicas      int      `json:"replicas,omitempty"`    // Replicas is 0 in a cluster with manual groups.
	Erasure       string   `json:"erasure,omitempty"`     // Erasure is the erasure code of new buckets.
	Compression   string   `json:"compression,omitempty"` // Compression is the compression of new buckets.
	Encryption    string   `json:"encryption,omitempty"`  // Encryption names the master key of the buckets that have made no choice.
	Healing       *Healing `json:"healing,omitempty"`     // Healing is nil unless an operator has set a policy.
	AcceptedRisks []string `json:"accepted_risks,omitempty"`
}

// Healing is the policy of automatic healing.
type Healing struct {
	Enabled   bool          `json:"enabled"`
	DiskDelay time.Duration `json:"disk_delay_ns"`
	NodeDelay time.Duration `json:"node_delay_ns"`
	Margin    int           `json:"margin_percent"`
}

// HistoryLimit is how much history a bucket keeps.
type HistoryLimit struct {
	Versions int           `json:"versions"`
	Age      time.Duration `json:"age_ns"`
}
