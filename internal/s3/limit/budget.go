package limit

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

const (
	// MaxRequest is the most memory that package client holds for one transfer.
	MaxRequest = 4 * foci.MaxPayload
	// MaxSmall is the size of the largest upload that does not wait behind large uploads.
	MaxSmall = 1 << 20

	// queueTimeout is shorter than the read timeouts of the AWS SDKs and of common proxies.
	queueTimeout = 25 * time.Second

	// decodedPerByte estimates the memory for the result of decoding one byte of XML.
	decodedPerByte = 8
)

// Budget divides the memory of a gateway among the kinds of requests, so that an overload of one
// kind does not delay the others. docs/internals/s3-compatibility.md lists the limits.
type Budget struct {
	Large *Gate // Large admits uploads and copies of more than MaxSmall bytes.
	Small *Gate // Small admits other uploads and copies, and XML documents.
	Reads *Gate // Reads admits downloads.
	Edits *Gate // Edits admits changes of an object's attributes. Such a request may already hold memory in Small for its document.
	Conns int   // Conns is the limit on connections.

	steps *Gate // steps holds the memory of [Budget.InSteps].
}

// NewBudget returns a budget for the memory limit of the process.
func NewBudget() *Budget {
	conns := int(memory.Size(1024, 4096))
	gate := func(main, slow int64) *Gate {
		// A quarter of the connections remain free when the queues of uploads and downloads are full.
		return NewGate(GateConfig{Memory: main, Slow: slow, Queue: conns / 4, Timeout: queueTimeout})
	}
	return &Budget{
		Large: gate(memory.Size(64<<20, 128<<20)+memory.Surplus(), memory.Size(64<<20, 384<<20)),
		Small: gate(memory.Size(16<<20, 32<<20), memory.Size(8<<20, 32<<20)),
		Reads: gate(memory.Size(96<<20, 512<<20)+memory.Surplus(), 0),
		Edits: gate(memory.Size(16<<20, 256<<20), 0),
		steps: gate(memory.Size(16<<20, 256<<20), 0),
		Conns: conns,
	}
}

// MaxStoring returns the maximum number of bytes that admitted uploads store at one time.
func (b *Budget) MaxStoring() int64 {
	return b.Large.cfg.Memory + b.Large.cfg.Slow + b.Small.cfg.Memory + b.Small.cfg.Slow
}

// upload returns the gate and the memory for size bytes of content. A negative size is unknown.
func (b *Budget) upload(size int64) (*Gate, int64) {
	switch {
	case size < 0 || size > MaxRequest:
		return b.Large, MaxRequest
	case size > MaxSmall:
		return b.Large, size
	}
	return b.Small, size
}

// Upload admits a request that stores size bytes from body, and applies the limits of [Body.Pass] to the body. A
// negative size is unknown.
func (b *Budget) Upload(ctx context.Context, size int64, body *Body) (*Ticket, error) {
	gate, memory := b.upload(size)
	t, err := gate.Admit(ctx, memory, body)
	if err != nil || body == nil || !body.Pass.limitsBytes() {
		return t, err
	}
	if err := body.Pass.begin(size, t); err != nil {
		t.Release()
		return nil, err
	}
	body.metered = true
	return t, nil
}

// CheckUpload fails with SlowDown if the queue for such an upload is full. It reserves nothing, so
// it is safe for a request that is not authenticated yet.
func (b *Budget) CheckUpload(size int64) error {
	gate, _ := b.upload(size)
	if _, waiting := gate.Usage(); waiting >= gate.cfg.Queue {
		return s3err.SlowDown
	}
	return nil
}

// Document admits a request that decodes body, an XML or JSON document. It returns the function that ends the
// reservation. A short document is covered by the memory of its connection, and never waits.
func (b *Budget) Document(ctx context.Context, body *Body) (release func(), err error) {
	memory := int64(MaxRequest)
	if body.size >= 0 {
		memory = min(body.size, MaxRequest/decodedPerByte) * decodedPerByte
	}
	if memory <= minCharge {
		return func() {}, nil
	}
	t, err := b.Small.Admit(ctx, min(memory, b.Small.cfg.Memory/2), body) // One document must not block all small puts.
	if err != nil {
		return nil, err
	}
	return t.Release, nil
}
