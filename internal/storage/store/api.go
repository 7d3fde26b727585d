package store

import "github.com/foci-store/foci/internal/storage/damage"

// readConfig holds the parts of a backend that reads use.
type readConfig struct {
	Reader  *reader
	Codec   recordCodec
	History *historyPolicy
	Dir     *Directory
	Damage  *damage.List // Damage receives the damaged forms that reads find.
	Now     func() int64
	// ConfirmDestroyed succeeds only if none of the erasures that have left the index can return.
	ConfirmDestroyed func() error
}

// readAPI implements the requests that only read a backend. It is safe for concurrent use.
type readAPI struct {
	reader           *reader
	codec            recordCodec
	history          *historyPolicy
	forms            *Forms
	confirmDestroyed func() error
}

// newReadAPI returns the read requests of a backend.
func newReadAPI(c readConfig) *readAPI {
	forms := &Forms{now: c.Now, codec: c.Codec, reader: c.Reader, dir: c.Dir, bad: c.Damage}
	return &readAPI{reader: c.Reader, codec: c.Codec, history: c.History, forms: forms, confirmDestroyed: c.ConfirmDestroyed}
}

// Forms returns the part that lists and reads records in their stored forms.
func (a *readAPI) Forms() *Forms { return a.forms }
