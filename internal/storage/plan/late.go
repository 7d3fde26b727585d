package plan

import (
	"cmp"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// AdmitLate applies [versionset.AdmitLate] to an object with its pending records.
func (p *Plan) AdmitLate(o *Object, s *wire.Store, w record.Watermark) (store bool, err error) {
	log := known{setEditor{p: p, o: o, id: &s.Record.ID}}
	store, err = versionset.AdmitLate(s, w, &log)
	return store, cmp.Or(log.err, err)
}

// known implements [versionset.Known].
type known struct{ setEditor }

func (k *known) Row(id foci.Version) versionset.Row {
	if !k.o.sum.Versions.Floor.Less(id) {
		return versionset.Row{Erased: true}
	}
	return k.row(id)
}

func (k *known) Has(v foci.Version) bool {
	_, found := k.find(v)
	return found
}
