package importer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
)

// history records what earlier runs from one source did with a bucket. The histories of a bucket are stored as one
// JSON object in the reserved bucket, by source, and are removed with the bucket.
type history struct {
	// Began is the time of the first run, in ns since 1970. It is a part of the import's origin value. It is 0 in the
	// history with which a bucket is created, which has only Settings.
	Began int64 `json:"began"`
	// Shared reports that the bucket had objects before the first run.
	Shared bool `json:"shared,omitempty"`
	// Reused reports that a removed bucket of the same name had received an import.
	Reused bool `json:"reused,omitempty"`
	// Settings has a hash of each setting as the import last stored it, and the entry [sourcePolicy].
	Settings map[string]string `json:"settings,omitempty"`
}

// histories holds the histories of one bucket by source.
type histories map[string]*history

func (h *history) origin(source string) origin { return origin(fmt.Sprint(source, " ", h.Began)) }

func (b *bucket) sourceName() string { return b.source.name + "/" + b.from }

// loadHistory reads the history of the import, or begins one.
func (b *bucket) loadHistory(ctx context.Context) error {
	all, _, err := b.historyTable().Get(ctx, b.to)
	if err != nil {
		return err
	}
	if b.history = cmp.Or(all[b.sourceName()], new(history)); b.history.Began == 0 {
		_, err := b.session.Stat(ctx, reserved.Name(removedPrefix, b.to))
		if foci.Except(err, foci.NotFound) != nil {
			return err
		}
		b.history.Began, b.history.Reused = time.Now().UnixNano(), err == nil
		for _, err := range b.session.ListVersions(ctx, b.to, client.ListVersionsOptions{Limit: 1}) {
			if err != nil {
				return err
			}
			b.history.Shared = true
		}
		if err := b.saveHistory(ctx, nil); err != nil {
			return err
		}
	}
	b.origin = b.history.origin(b.sourceName())
	return nil
}

// historyTable returns the table of each bucket's histories.
func (r *run) historyTable() table.Table[histories] {
	t := table.New[histories](r.session, reserved.Bucket, reserved.Import)
	t.Decode, t.MaxSize = decodeHistories, foci.MaxPayload
	return t
}

func decodeHistories(bucket string, data []byte) (all histories, err error) {
	if err := json.NewDecoder(bytes.NewReader(data)).Decode(&all); err != nil || all == nil {
		return nil, foci.Errorf(foci.Corrupt, "the record of earlier imports into bucket %s cannot be read: %v", bucket, err)
	}
	return all, nil
}

// remember records that Foci has the source's value of each given setting. An empty value means an absent setting.
func (b *bucket) remember(ctx context.Context, settings map[string]string) error {
	hashes := map[string]string{}
	for name, value := range settings {
		hashes[name] = settingHash(value)
	}
	return b.rememberHashes(ctx, hashes)
}

// rememberHashes is like [bucket.remember] for the hashes of the values. It changes the map.
func (b *bucket) rememberHashes(ctx context.Context, hashes map[string]string) error {
	maps.DeleteFunc(hashes, func(name, sum string) bool { return sum == b.history.Settings[name] })
	if len(hashes) == 0 {
		return nil
	}
	return b.saveHistory(ctx, hashes)
}

// saveHistory adds the hashes of settings to the stored history. If another process has stored a history first, that
// history replaces b.history.
func (b *bucket) saveHistory(ctx context.Context, hashes map[string]string) error {
	if b.DryRun {
		return nil
	}
	// Without a marker, the bucket could vanish with its last object and leave the history to the next bucket of that name.
	_, err := b.session.Put(ctx, reserved.Name(reserved.Marker, b.to), bytes.NewReader(nil), 0, client.PutOptions{IfAbsent: true})
	if err != nil && foci.KindOf(err) != foci.PreconditionFailed {
		return err
	}
	return b.historyTable().Update(ctx, b.to, func(all *histories, version foci.Version) (table.Action, error) {
		if version.IsZero() {
			*all = histories{}
		}
		if stored := (*all)[b.sourceName()]; stored != nil && stored.Began != 0 {
			b.history = stored
		}
		if b.history.Settings == nil {
			b.history.Settings = map[string]string{}
		}
		maps.Copy(b.history.Settings, hashes)
		(*all)[b.sourceName()] = b.history
		return table.Put, nil
	})
}

// settingHash returns "" for an absent setting.
func settingHash(value string) string {
	if value == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(value))
	return hex.EncodeToString(sum[:12])
}

// follows reports whether a setting in Foci must be changed to the source's value. It reports a finding instead if
// someone has changed the setting in Foci. An empty value means an absent setting.
func (b *bucket) follows(name, have, want string) bool {
	switch imported := b.history.Settings[name]; {
	case have == want, want == "" && imported == "":
		return false
	case settingHash(have) == imported, b.Overwrite:
		return true
	}
	b.reportf(Kept, "the setting %q was changed in Foci and differs from the source; use --overwrite to replace it", name)
	return false
}
