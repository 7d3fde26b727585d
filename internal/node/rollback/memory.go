package rollback

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	file      = "lives.json"
	maxFile   = foci.MaxBackends * 4096 // bytes
	saveEvery = time.Second
)

// Serve records another node's report on its backends, and responds with what this node knew about
// those backends before the report.
func (r *Detector) Serve(in *mesh.Incoming, m *wire.Generations) {
	l := r.cfg.Host.Layout()
	if l == nil {
		in.Fail(&foci.Error{Kind: foci.Busy, Msg: "this node has no layout yet", RetryAfter: reportBackoff.First})
		return
	}
	reply := wire.GenerationsReply{Founding: r.founding, Epoch: l.Epoch}
	r.mu.Lock()
	for i := range m.Generations {
		b := l.Backend(m.Generations[i].Backend)
		if b == nil || b.Node != in.From.Node {
			continue // a node may report only its own backends
		}
		place := diskgen.Place{Birth: b.Birth}
		place.Predecessor, place.AdmitsReturn = l.PredecessorOf(b.ID)
		syncPoints, changed := r.memory.Observe(&m.Generations[i], &place)
		reply.Known = append(reply.Known, syncPoints...)
		if changed {
			wait.Signal(r.memoryChanged)
		}
	}
	r.mu.Unlock()
	in.Reply(reply.Append(nil), nil)
}

// observeOwn compares the local backends with their remembered sync points, and remembers their present sync points. The
// caller holds mu.
func (r *Detector) observeOwn() {
	l := r.cfg.Host.Layout()
	if l == nil {
		return
	}
	place := func(id foci.BackendID) *diskgen.Place { return r.placeOf(l, (*r.local.Load())[id]) }
	syncPoints, isAdded := r.validator.Recall(r.memory, place)
	if r.validator.RecordSyncPoints(syncPoints, 0) {
		r.forgetVerdicts()
		wait.Signal(r.verdictsChanged)
	}
	if r.validator.Remember(r.memory, r.reports(), syncPoints, place) || isAdded {
		wait.Signal(r.memoryChanged)
	}
}

// rememberOwn calls observeOwn for a caller that does not hold mu.
func (r *Detector) rememberOwn() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.observeOwn()
}

// saveLoop saves the remembered reports after each change, at most once per saveEvery, until ctx ends.
func (r *Detector) saveLoop(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-r.memoryChanged:
			delay := saveEvery
			if !r.save() {
				wait.Signal(r.memoryChanged)
				delay = reportEvery
			}
			wait.For(ctx, delay)
		}
	}
	r.rememberOwn()
	select {
	case <-r.memoryChanged:
		r.save()
	default:
	}
}

// save persists the reports on the layout's backends, and returns whether it succeeded. A failure
// is not fatal: the node only knows less after its next start.
func (r *Detector) save() bool {
	r.mu.Lock()
	memory := maps.Clone(r.memory)
	r.mu.Unlock()
	if l := r.cfg.Host.Layout(); l != nil {
		maps.DeleteFunc(memory, func(id foci.BackendID, _ diskgen.Known) bool { return l.Backend(id) == nil })
	}
	b, err := json.Marshal(memory)
	if err == nil {
		err = vfs.WriteFile(r.cfg.FS, r.Path(), append(b, '\n'))
	}
	if err != nil {
		r.cfg.Log.Warn("cannot save the state of the backends for rollback detection", "path", r.Path(), "err", err)
	}
	return err == nil
}

// load reads the persisted reports. If the file is unreadable, the node starts with none.
func (r *Detector) load() diskgen.Memory {
	m := diskgen.Memory{}
	b, err := vfs.ReadFile(r.cfg.FS, r.Path(), maxFile)
	if errors.Is(err, fs.ErrNotExist) {
		return m
	}
	if err == nil {
		err = json.Unmarshal(b, &m)
	}
	if err != nil || m == nil {
		r.cfg.Log.Warn("the saved state of the backends is discarded: the file cannot be read", "path", r.Path(), "err", err)
		return diskgen.Memory{}
	}
	return m
}

// Path returns the path of the file with the remembered states.
func (r *Detector) Path() string { return filepath.Join(r.cfg.Dir, file) }
