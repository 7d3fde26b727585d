package container

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/keeper"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

// This file performs the I/O for package startup, which makes the decisions.

// kind holds the parts of a start that differ between named disks, containers and pods.
type kind interface {
	// configure completes the node's settings for a plan. It fails if the settings do not suit the plan, and writes nothing.
	configure(p *startup.Plan) error
	// describe returns the description of a new cluster that has only this node.
	describe(p *startup.Plan) (*layout.Plan, error)
}

// starter prepares a node's directory for a start.
type starter struct {
	*Node
	kind  kind
	env   *environment
	facts startup.Facts

	id   identity.Identity                // id is zero unless the directory has an identity.
	keys map[startup.KeySource][]auth.Key // keys omits the sources that have no keys.
	// saveSecrets, unless it is nil, stores the further secrets that belong to the cluster keys.
	saveSecrets func() error
	// founded is the layout that this start has generated, or nil.
	founded *layout.Layout
}

// newStarter reads the node's directory. The caller has locked the directory.
func (n *Node) newStarter(k kind, e *environment, r startup.Request) (*starter, error) {
	s := &starter{Node: n, kind: k, env: e, keys: map[startup.KeySource][]auth.Key{startup.GivenKeys: e.keys}}
	s.facts.Request = r
	return s, s.readNodeDir()
}

// run decides and performs the start, and returns the final plan.
func (s *starter) run(ctx context.Context) (*startup.Plan, error) {
	for {
		p := startup.Decide(&s.facts)
		if p.Action != startup.Refuse && p.Action != startup.Redeem {
			if err := s.kind.configure(&p); err != nil {
				return nil, err
			}
		}
		for _, w := range p.Writes {
			if err := s.write(w, &p); err != nil {
				return nil, err
			}
		}
		var err error
		switch p.Action {
		case startup.Start:
			if p.Warning != nil {
				s.log.Warn("the node's directory is not persistent", "why", p.Warning)
			}
			s.isNewDir = s.facts.NodeDir.Layout == nil
			s.probation = probation{plan: &p, facts: &s.facts, calls: make(chan net.Addr, 1)}
			return &p, nil
		case startup.Refuse:
			err = p.Refusal
		case startup.Redeem:
			if err = s.redeem(ctx, s.env); err == nil {
				err = s.readNodeDir()
			}
		case startup.Ask:
			s.facts.Response, err = s.ask(ctx, &p)
		case startup.Found:
			err = s.found(&p)
		}
		if err != nil {
			return nil, err
		}
	}
}

// found creates (founds) a new cluster. It generates the key and the layout in memory.
func (s *starter) found(p *startup.Plan) error {
	plan, err := s.kind.describe(p)
	if err != nil {
		return err
	}
	l, err := layout.Init(plan, rand.Reader)
	if err != nil {
		return err
	}
	if err := encryptByDefault(l, s.config.Encryption.MasterKeyFile, s.log); err != nil {
		return err
	}
	key, err := auth.NewKey(rand.Reader)
	s.founded, s.facts.Founded, s.keys[startup.NewKeys] = l, summarize(l), []auth.Key{key}
	return err
}

// encryptByDefault makes the operator's master key, if there is one, the default of a new cluster. It prefers the key
// [keyring.Default], and otherwise takes the first key of the file.
func encryptByDefault(l *layout.Layout, path string, log *slog.Logger) error {
	if path == "" {
		return nil
	}
	masters, err := node.ReadMasterKeys(path)
	if err != nil || len(masters.List()) == 0 {
		return err
	}
	master := masters.List()[max(0, slices.IndexFunc(masters.List(), func(m keyring.Master) bool { return m.Name == keyring.Default }))]
	key, err := masters.NewDataKey(master)
	l.DataKeys, l.DefaultEncryption = []keyring.DataKey{key}, master.Name
	log.Info("the new cluster encrypts its buckets by default; keep a copy of the master key file", "master_key", master.Name, "file", path)
	return err
}

func (s *starter) write(w startup.Write, p *startup.Plan) error {
	switch w {
	case startup.NoteNamesake:
		if slices.Contains(s.facts.NodeDir.Namesakes, p.Name) {
			return nil
		}
		return s.vol.update(func(v *volumeState) { v.Namesakes = strings.TrimSpace(v.Namesakes + " " + p.Name) })
	case startup.NoteFounding:
		return s.noteFounding()
	case startup.NoteNew:
		return s.vol.update(func(v *volumeState) { v.New = true })
	case startup.NoteJoining: // This directory may once have founded another cluster. That cluster's first user must not appear in the joined cluster.
		return s.vol.update(func(v *volumeState) { v.Founded, v.Member, v.AccessKey, v.SecretKey = false, false, "", "" })
	case startup.NoteAdoption:
		return s.noteAdoption(p)
	case startup.SaveKeys:
		return s.saveKeys(p)
	case startup.SaveIdentity:
		var listeners rememberedListeners
		if s.machine != nil {
			listeners = s.machine.listeners()
		}
		if err := s.saveAddresses(s.config.Addresses, listeners); err != nil {
			return err
		}
		return s.saveIdentity(p)
	case startup.DiscardRaftLog:
		if err := s.vol.fs.RemoveAll(s.vol.path(keeper.Dir)); err != nil {
			return notWritable(s.vol.dir, err)
		}
		return vfs.SyncDir(s.vol.fs, s.vol.dir)
	case startup.SaveLayout:
		if err := s.addRecoveryKey(layoutOf(p.Layout)); err != nil {
			return err
		}
		return s.vol.saveLayout(layoutOf(p.Layout))
	}
	return foci.Errorf(foci.Internal, "the start has planned the unknown write %d", w)
}

func (s *starter) saveKeys(p *startup.Plan) error {
	r := &s.facts.Request
	if s.saveSecrets != nil {
		if err := s.saveSecrets(); err != nil {
			return err
		}
	}
	if err := s.vol.saveKeys(s.keys[p.Keys]); err != nil || p.Keys != startup.GivenKeys || r.Kind == startup.Pod {
		return err
	}
	err := s.vol.update(func(v *volumeState) { v.GivenKeys = strings.Join(r.Keys, " ") })
	if slices.Equal(r.Keys, s.facts.NodeDir.Keys) { // A node must be able to restart on a full disk. The next start tries again.
		return nil
	}
	return err
}

// addRecoveryKey adds a recovery key to the layout that this start has generated. The cluster key is already stored.
func (s *starter) addRecoveryKey(l *layout.Layout) error {
	if l != s.founded {
		return nil
	}
	keys, err := readKeys(s.vol.dir)
	if err != nil || keys == nil {
		return err
	}
	f, err := credential.RecoveryKey(l, keys[0], s.vol.dir)
	if err != nil || f.Text == nil {
		return err
	}
	return s.vol.write(f.Name, f.Text)
}

// noteFounding also generates the first user, unless the operator has declared one.
func (s *starter) noteFounding() error {
	err := s.vol.update(func(v *volumeState) {
		v.Founded, v.AccessKey, v.SecretKey = true, "", ""
		if s.env.declared.Root == nil {
			v.AccessKey, v.SecretKey = firstUserName, account.NewSecret()
		}
	})
	return cmp.Or(err, s.vol.saveUserKeys())
}

// joins reports whether a plan uses the layout of an existing cluster, and that layout does not list the node's name.
func (s *starter) joins(p *startup.Plan) bool {
	return p.Action == startup.Start && s.facts.NodeDir.Layout == nil && !slices.ContainsFunc(p.Layout.Nodes, func(n startup.Node) bool { return n.Name == p.Name })
}
