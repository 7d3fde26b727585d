package reads

import (
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
)

// IndexedName is like [API.NameOf], but does not read the log, so it also works for a damaged record. It returns the
// zero name for a chunk, and for an object whose name is too long for its index row.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (a *API) IndexedName(id foci.ID) (n foci.Name, err error) {
	if err := a.reader.Enter(); err != nil {
		return n, err
	}
	defer a.reader.Leave()
	err = a.reader.Index().NamedObjects(id, id, func(_ foci.ID, name []byte, _ *index.Summary) bool {
		n.Bucket, n.Key, _ = strings.Cut(string(name), "\x00")
		return false
	})
	return n, err
}
