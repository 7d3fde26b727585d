package store

import "slices"

// markVersions gives the directory the format for versions before the first versioned record or fact
// is written. A program that does not know these records would take them for damage or, at the end
// of the log, for a torn write. The higher format makes such a program refuse the directory.
func (d *Directory) markVersions(items []item) error {
	versioned := func(it item) bool { return it.store != nil && inVersionSet(it.store.Record.Op) }
	if d.identity.Load().Versions || !slices.ContainsFunc(items, versioned) {
		return nil
	}
	return d.updateIdentity(func(id *identity) error {
		id.Versions = true
		*id = id.withKeepHistory(id.KeepHistory)
		return nil
	})
}

// markShards is like [Directory.markVersions] for the first shard or stub.
func (d *Directory) markShards(items []item) error {
	for i := range items {
		if s := items[i].store; s != nil && !s.Record.Shard.IsFull() && !d.identity.Load().Shards {
			return d.updateIdentity(func(id *identity) error {
				id.Shards = true
				*id = id.withKeepHistory(id.KeepHistory)
				return nil
			})
		}
	}
	return nil
}
