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
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	file      = "lives.json"
	maxFile   = foci.MaxBackends * 256 // bytes
	saveEvery = time.Second
)

// Serve answers a node that tells of its backends, and remembers them.
func (r *Lives) Serve(in *mesh.Incoming, m *wire.Lives) {
	l := r.cfg.Layout()
	if l == nil {
		in.Fail(&foci.Error{Kind: foci.Busy, Msg: "this node has no layout yet", RetryAfter: tellAgain})
		return
	}
	reply := wire.LivesReply{Founding: r.founding}
	r.mu.Lock()
	for i := range m.Lives {
		b := l.Backend(m.Lives[i].Backend)
		if b == nil || b.Node != in.From.Node {
			continue // a node tells of its own only
		}
		known, changed := r.memory.Observe(in.From.Incarnation, &m.Lives[i], b.Birth)
		if known != nil {
			reply.Known = append(reply.Known, *known)
		}
		if changed {
			signal(r.learned)
		}
	}
	r.mu.Unlock()
	in.Reply(reply.Append(nil), nil)
}

// keep writes the memory when it has changed, until ctx ends.
func (r *Lives) keep(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-r.learned:
			rest := saveEvery
			if !r.save() {
				signal(r.learned)
				rest = tellEvery
			}
			select {
			case <-ctx.Done():
			case <-time.After(rest):
			}
		}
	}
	select {
	case <-r.learned:
		r.save()
	default:
	}
}

// save writes what is remembered of the layout's backends, and reports whether it could. A
// node that cannot goes on: it will know less at its next start.
func (r *Lives) save() bool {
	r.mu.Lock()
	memory := maps.Clone(r.memory)
	r.mu.Unlock()
	if l := r.cfg.Layout(); l != nil {
		maps.DeleteFunc(memory, func(id foci.BackendID, _ diskgen.Known) bool { return l.Backend(id) == nil })
	}
	b, err := json.Marshal(memory)
	if err == nil {
		err = vfs.WriteFile(r.cfg.FS, r.path(), append(b, '\n'))
	}
	if err != nil {
		r.cfg.Log.Warn("what other nodes store cannot be remembered", "path", r.path(), "err", err)
	}
	return err == nil
}

// load reads the file. A node whose file cannot be read remembers nothing.
func (r *Lives) load() diskgen.Memory {
	m := diskgen.Memory{}
	b, err := vfs.ReadFile(r.cfg.FS, r.path(), maxFile)
	if errors.Is(err, fs.ErrNotExist) {
		return m
	}
	if err == nil {
		err = json.Unmarshal(b, &m)
	}
	if err != nil || m == nil {
		r.cfg.Log.Warn("what other nodes store is forgotten: the file cannot be read", "path", r.path(), "err", err)
		return diskgen.Memory{}
	}
	return m
}

func (r *Lives) path() string { return filepath.Join(r.cfg.Dir, file) }
