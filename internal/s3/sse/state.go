// Package sse selects the server-side encryption of an S3 request from its headers, its upload and the bucket's
// default. For SSE-S3 and SSE-KMS, the gateway only marks the records, and the replicas encrypt them. For SSE-C,
// the gateway encrypts with package ssec.
package sse

import (
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/ssec"
)

// State is the encryption state of one request.
type State struct {
	// Customer and Source are the customer keys of the object and of a copy's source, or nil.
	Customer, Source *ssec.CustomerKey
	// Label is the encryption label of the records that the request writes. If Label is zero, the replicas
	// apply the bucket's default.
	Label client.Encryption
	// Object and Envelope are set if the request writes SSE-C content.
	Object   *ssec.ObjectKey
	Envelope *ssec.Envelope

	req     *request.Request
	catalog *catalog.Catalog
}

// NewState returns the initial state of a request. Pass each encryption header to [State.CheckHeader] before
// the handler runs.
func NewState(r *request.Request, buckets *catalog.Catalog) State {
	return State{req: r, catalog: buckets}
}
