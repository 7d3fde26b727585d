package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/check"
)

// Versions is the first seed of the runs in which the bucket keeps versions.
const Versions = 4 * Swaps

// Inserts is the first seed of the runs in which clients also insert versions, as an import or a mirror does.
const Inserts = Versions + Swaps/2

// versioned is the workload of a bucket whose versioning is enabled during the run. No version of
// "ledger" is deleted, so all checks of unversioned objects apply to it too. "pruned" has many
// versions, and "fleeting" often has none. "guarded" has fencing tokens, and receives the imports.
var versioned = workload{swaps: true, versioned: true, keys: []string{"ledger", "pruned", "guarded", "fleeting"}, actions: map[string][]check.Action{
	"ledger":   {check.Swap, check.Swap, check.Put, check.Append, check.Append, check.Append, check.Remove, check.Get, check.Get},
	"pruned":   {check.Swap, check.Swap, check.Put, check.Put, check.Put, check.Append, check.Append, check.Remove, check.Get, check.Get},
	"guarded":  {check.Put, check.Put, check.Put, check.Remove, check.Get},
	"fleeting": {check.Swap, check.Put, check.Put, check.Append, check.Remove, check.Get, check.Get},
}}

// versionOps is the number of operations after which a run with versions ends early.
const versionOps = 90

// versionState holds what a run records about versions.
type versionState struct {
	ops      []check.VersionOp             // the operations on versions, which are not in cluster.history
	writes   map[int]*write                // by index in cluster.history
	names    map[uint64]string             // by nonce: the operation that drew the nonce
	payloads map[foci.Version]string       // the content of every versioned record
	inserted map[string]foci.Version       // by name: the IDs of the insertions
	followed map[foci.Version]bool         // the versioned records that have a successor
	earliest map[foci.Version]foci.Version // by version ID: the first record that a replica received
	floors   []firstFloor
	targets  map[string][]check.Version // by key: the versions that clients know

	deletedUpTo map[string]foci.Version // by key: the highest floor that a deletion has sent
}

// write describes a put, append or remove.
type write struct {
	first, last foci.Epoch           // the epochs in which the write may have run; the upper bound is 0 until the write ends
	header      record.VersionHeader // zero unless the write was acknowledged as a versioned record
}

func newVersionState() versionState {
	return versionState{
		writes: map[int]*write{}, names: map[uint64]string{}, payloads: map[foci.Version]string{},
		targets: map[string][]check.Version{}, inserted: map[string]foci.Version{}, followed: map[foci.Version]bool{},
		earliest: map[foci.Version]foci.Version{}, deletedUpTo: map[string]foci.Version{},
	}
}

// beginVersions schedules the changes of the versioning state, and the replicas' background work.
func (c *cluster) beginVersions() {
	migrating, suspends := c.Chance(0.25) && !c.inserts, c.Chance(0.5)
	var set func(v record.Versioning)
	set = func(v record.Versioning) {
		if c.faultsEnded {
			return
		}
		c.apply(func(next *layout, e foci.Epoch) bool {
			next.versioning, next.migrating = v, migrating
			next.changeAll(e)
			return true
		})
		if suspends {
			c.After(c.UpTo(time.Second), func() { set(record.VersioningEnabled + record.VersioningSuspended - v) })
		}
	}
	if c.shares {
		c.After(0, c.collect)
	}
	if !c.shares || c.Chance(0.5) {
		c.After(max(0, c.Between(-200*time.Millisecond, 800*time.Millisecond)), func() { set(record.VersioningEnabled) })
	}
	c.After(0, c.maintainVersions)
	if c.reclaiming != nil {
		c.After(0, c.reclaiming.collect)
	}
}

// writeConfig returns the configuration for the write at index i of the history. The nonces that
// the write draws identify the version that it adds.
func (c *client) writeConfig(i int, level foci.Level) quorum.Config {
	cfg := c.config(level)
	if c.versioned {
		c.versions.writes[i] = &write{first: c.epoch}
		cfg.Nonce = func() uint64 {
			nonce := c.nonce()
			c.versions.names[nonce] = writeName(i)
			c.versions.names[record.OpAppend.Nonce(nonce)] = writeName(i)
			return nonce
		}
	}
	return cfg
}

func writeName(i int) string { return fmt.Sprintf("%d.", i) }

// wrote records the version header of a write that has ended.
func (c *client) wrote(i int, h record.VersionHeader) {
	if !c.versioned {
		return
	}
	w, o := c.versions.writes[i], &c.history[i]
	if w.last, w.header = c.cluster.epoch, h; !h.ID.IsZero() && o.Action != check.Append {
		c.learn(o.Key, check.Version{Name: writeName(i), ID: h.ID})
	}
}

// learn lets later operations select a version.
func (c *cluster) learn(key string, v check.Version) {
	if !slices.ContainsFunc(c.versions.targets[key], func(t check.Version) bool { return t.ID == v.ID }) {
		c.versions.targets[key] = append(c.versions.targets[key], v)
	}
}

// actOnVersions often starts operations on the versions of a key, and reports whether it did.
func (c *client) actOnVersions(key string) bool {
	l, targets := c.layouts[c.epoch], c.versions.targets[key]
	if l.versioning == record.VersioningOff || c.Chance(0.5) {
		return false
	}
	c.running = 1
	k := c.Rand.IntN(10)
	if l.migrating && key == "guarded" && c.Chance(0.4) {
		c.importVersion(key, c.ended)
		return true
	}
	if c.receivesInsertions(key) && c.Chance(0.4) {
		c.insertAmidDeletions(key, targets)
		return true
	}
	if len(targets) == 0 || k < 2 {
		c.listVersions(key, c.ended)
		return true
	}
	target := targets[len(targets)-1-c.Rand.IntN(1+c.Rand.IntN(len(targets)))]
	switch {
	case k == 2:
		c.findVersion(key, target, c.ended)
	case k == 3 || k == 4 && key != "fleeting":
		c.tagVersion(key, target, c.ended)
	case key == "ledger":
		return false
	case k == 5 && c.Chance(0.3):
		c.deleteVersion(key, check.Version{Name: check.AnyNull}, c.ended)
	case k == 6 || k > 6 && key == "fleeting":
		last := targets[max(0, len(targets)-2-c.Rand.IntN(4)):]
		c.running = len(last)
		for _, t := range slices.Clone(last) {
			c.deleteVersion(key, t, c.ended)
		}
	default:
		c.deleteVersion(key, target, c.ended)
	}
	return true
}

// beginVersionOp adds an operation to the history, and returns a function that records its end.
func (c *client) beginVersionOp(o check.VersionOp) (end func(err error) *check.VersionOp) {
	i := len(c.versions.ops)
	o.Call, o.Outcome = int64(c.Now), check.Unknown
	c.versions.ops = append(c.versions.ops, o)
	return func(err error) *check.VersionOp {
		o := &c.versions.ops[i]
		switch o.Return = int64(c.Now); {
		case err == nil:
			o.Outcome = check.Acknowledged
			c.Acked++
		case foci.KindOf(err) != foci.OutcomeUnknown:
			o.Outcome = check.Failed
		}
		return o
	}
}

// runMachine runs a machine of package versioning, and passes its result to the done callback.
func runMachine[T any](c *client, cfg *quorum.Config, m *versioning.Machine[T], done func(T, error)) {
	c.run(m, cfg.Deadline, func() { done(m.Result()) })
}

// versionOf describes a version for the checker.
func (c *cluster) versionOf(v *versioning.Version, content string) check.Version {
	seen := check.Version{ID: v.ID, Null: v.Header.Null, Content: c.values(content), Meta: string(v.Meta)}
	if seen.Name = seen.Content[0]; seen.Name == "" {
		seen.Name = c.versions.names[v.ID.Nonce]
	}
	return seen
}

// listed is like versionOf for a version whose content was not fetched.
func (c *cluster) listed(v *versioning.Version) check.Version {
	if v.Missing {
		return check.Version{Name: "without a record", ID: v.ID}
	}
	return c.versionOf(v, c.versions.payloads[v.Entry.Version])
}

// listVersions lists a key's versions in small pages.
func (c *client) listVersions(key string, then func()) {
	end := c.beginVersionOp(check.VersionOp{Key: key, Action: check.ListVersions})
	var all []check.Version
	finish := func(err error) {
		if o := end(err); err == nil && len(all) > 0 {
			o.Seen, o.Value = all, all[0].Content[0]
			c.Listed += len(all)
			c.versions.targets[key] = slices.Clone(all)
			slices.Reverse(c.versions.targets[key])
		}
		then()
	}
	var scan func(current *versioning.Current, before foci.Version)
	scan = func(current *versioning.Current, before foci.Version) {
		cfg := c.config(foci.Quorum)
		runMachine(c, &cfg, versioning.NewScan(cfg, nameOf(key), versioning.Range{Before: before, Limit: 2 * c.pageSize}), func(page versioning.Page, err error) {
			for i := range page.Versions {
				if v := &page.Versions[i]; current.IsNoncurrent(v) {
					all = append(all, c.listed(v))
				}
			}
			if err != nil || page.Next.IsZero() {
				finish(err)
				return
			}
			scan(current, page.Next)
		})
	}
	cfg := c.config(foci.Quorum)
	runMachine(c, &cfg, versioning.NewCurrent(cfg, nameOf(key)), func(current versioning.Current, err error) {
		switch {
		case err == nil && current.State.Exists() && current.ID.IsZero():
			finish(foci.Errorf(foci.Invalid, "the content is not versioned yet"))
		case err != nil || current.ID.IsZero():
			finish(err)
		default:
			all = append(all, c.listed(&current.Version))
			scan(&current, foci.Version{})
		}
	})
}

// findVersion reads the content of one version.
func (c *client) findVersion(key string, target check.Version, then func()) {
	end := c.beginVersionOp(check.VersionOp{Key: key, Action: check.FindVersion, Name: target.Name})
	finish := func(err error, seen ...check.Version) {
		end(err).Seen = seen
		then()
	}
	fetch := func(v *versioning.Version) {
		if v.Missing {
			finish(nil, c.listed(v))
			return
		}
		cfg := c.config(foci.Quorum)
		g := quorum.NewGather(cfg, objectID(key), []record.Entry{v.Entry}, nil)
		c.run(g, cfg.Deadline, func() {
			if recs, err := g.Result(); err != nil {
				finish(err)
			} else {
				finish(nil, c.versionOf(v, contentOf(&recs[0])))
			}
		})
	}
	cfg := c.config(foci.Quorum)
	runMachine(c, &cfg, versioning.NewCurrent(cfg, nameOf(key)), func(current versioning.Current, err error) {
		switch {
		case err == nil && current.ID == target.ID:
			fetch(&current.Version)
		case err != nil || current.Hides(target.ID):
			finish(err)
		default:
			cfg := c.config(foci.Quorum)
			runMachine(c, &cfg, versioning.NewScan(cfg, nameOf(key), versioning.Range{Only: target.ID}), func(page versioning.Page, err error) {
				if v := page.Live(); v != nil {
					fetch(v)
				} else {
					finish(err)
				}
			})
		}
	})
}

// deleteVersion deletes a version. NotFound counts as an acknowledgement, because the version
// existed earlier.
func (c *client) deleteVersion(key string, target check.Version, then func()) {
	end := c.beginVersionOp(check.VersionOp{Key: key, Action: check.DeleteVersion, Name: target.Name})
	cfg, s := c.config(foci.Quorum), versioning.Selector{ID: target.ID, Null: target.Name == check.AnyNull}
	cfg.NoFloor = c.receivesInsertions(key) && c.Chance(0.3) || c.reclaiming != nil && c.reclaiming.statesNoFloors
	runMachine(c, &cfg, versioning.NewDelete(cfg, nameOf(key), s), func(v versioning.Version, err error) {
		switch {
		case err == nil:
			c.Deleted++
			end(nil).Name = c.listed(&v).Name
		case foci.KindOf(err) == foci.NotFound && !s.Null:
			end(nil)
		default:
			end(err)
		}
		if err == nil && c.Chance(0.8) {
			c.versions.targets[key] = slices.DeleteFunc(c.versions.targets[key], func(t check.Version) bool { return t.ID == v.ID })
		}
		then()
	})
}

// tagVersion gives a version new metadata.
func (c *client) tagVersion(key string, target check.Version, then func()) {
	tag := fmt.Sprintf("tag %d", len(c.versions.ops))
	end := c.beginVersionOp(check.VersionOp{Key: key, Action: check.TagVersion, Name: target.Name, Value: tag})
	cfg := c.config(foci.Quorum)
	m := versioning.NewDescribe(cfg, nameOf(key), versioning.Selector{ID: target.ID}, func([]byte) ([]byte, error) { return []byte(tag), nil })
	runMachine(c, &cfg, m, func(_ versioning.Version, err error) {
		if end(err); err == nil {
			c.Tagged++
		}
		then()
	})
}

// drawImport returns a version from another store, whose ID is usually lower than all others.
func (c *client) drawImport(key string) (check.VersionOp, versioning.Import) {
	o := check.VersionOp{Key: key, Action: check.ImportVersion, Name: fmt.Sprintf("import %d.", len(c.versions.ops))}
	v := versioning.Import{ID: foci.Version{Time: wallStart + int64(c.Now-c.UpTo(4*time.Hour)), Nonce: c.nonce()}}
	if c.Chance(0.3) {
		v.ID.Time = wallStart + int64(c.Now-c.UpTo(time.Second))
	}
	v.Null = c.Chance(0.25)
	o.Null = v.Null
	op := record.OpRemove
	if c.Chance(0.8) {
		op, o.Value = record.OpPut, o.Name
	}
	v.Record, v.Written = c.record(op, &check.Op{Key: key, Value: o.Value}), v.ID
	c.versions.names[v.ID.Nonce] = o.Name
	return o, v
}

// importVersion imports a version into a bucket that is migrating.
func (c *client) importVersion(key string, then func()) {
	o, v := c.drawImport(key)
	end, cfg := c.beginVersionOp(o), c.config(foci.Quorum)
	runMachine(c, &cfg, versioning.NewImport(cfg, nameOf(key), v), func(used bool, err error) {
		switch o := end(err); {
		case used:
			c.Imported++
		case err == nil: // the object has another null version
			o.Outcome = check.Failed
		}
		then()
	})
}
