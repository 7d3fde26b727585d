package reads

import (
	"log/slog"

	"github.com/foci-store/foci/internal/storage/atrest"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/history"
	"github.com/foci-store/foci/internal/storage/reader"
)

// Config holds the parts of a backend that reads use.
type Config struct {
	Reader  *reader.Reader
	Codec   atrest.Codec
	History *history.Policy
	Dir     *datadir.Dir
	Damage  *damage.List // Damage receives the damaged records that reads find.
	// Damaged is called when a read has added a record to Damage. It must not block.
	Damaged func()
	Now     func() int64
	Log     *slog.Logger
	// ConfirmDestroyed succeeds only if no destroyed erasure can reappear in the index, for example after a crash or an
	// index rebuild.
	ConfirmDestroyed func() error
}

// API implements the requests that only read a backend. It is safe for concurrent use.
type API struct {
	reader           *reader.Reader
	codec            atrest.Codec
	history          *history.Policy
	forms            *Forms
	damage           *damageReporter
	names            nameSearch
	confirmDestroyed func() error
}

// New returns an API that serves the reads of a backend.
func New(c Config) *API {
	reporter := &damageReporter{reader: c.Reader, list: c.Damage, notify: c.Damaged, now: c.Now, log: c.Log}
	forms := &Forms{codec: c.Codec, reader: c.Reader, dir: c.Dir, damage: reporter}
	return &API{reader: c.Reader, codec: c.Codec, history: c.History, forms: forms, damage: reporter, confirmDestroyed: c.ConfirmDestroyed}
}

// Forms returns the part that lists and reads records in their stored forms.
func (a *API) Forms() *Forms { return a.forms }
