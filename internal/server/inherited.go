package server

import (
	"encoding/json"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// inheritedFile holds an [inherited] value in the directory of a node that has served other machines before release 0.9.0.
const inheritedFile = "listeners.json"

// inherited describes how a node listened before its upgrade. The node keeps listening that way, so that the upgrade
// locks out no client.
type inherited struct {
	// AllInterfaces reports that :PORT, 0.0.0.0 and [::] stand for all addresses of both families.
	AllInterfaces bool `json:"all_interfaces"`
	// PlainHTTP reports that S3 has served plain HTTP beyond loopback. It has no effect once the cluster stores a choice.
	PlainHTTP bool `json:"plain_http"`

	unsaved string // unsaved is the path of the file until the value has been stored.
}

// inherit determines s.inherited. It must run before the node starts, because only an unmigrated layout shows that the
// directory comes from an earlier release.
func (s *Server) inherit() error {
	c, in := &s.settings, &s.inherited
	path := filepath.Join(c.Dir, inheritedFile)
	if _, err := files.OS().Stat(path); err == nil { // The node reports a directory that it cannot use.
		return in.load(path)
	}
	l, _ := identity.LoadLayout(s.cfg.Host.Files(), c.Dir, identity.LayoutFile) // The node reports a damaged layout.
	leavesLoopback := s.prepared != nil && s.prepared.WasOnLoopback() && hostsOf(c) != nil
	if l == nil || l.Unmigrated == nil || leavesLoopback {
		return nil
	}
	s3 := gatewaySettings(c, s.cfg.FallbackS3)
	in.AllInterfaces = slices.ContainsFunc([]string{s3.Listen, c.Console.Listen, c.Metrics}, settings.IsExposed)
	in.PlainHTTP = settings.IsExposed(s3.Listen) && s3.Cert == ""
	if in.AllInterfaces {
		in.unsaved = path
		_ = in.save() // A node must start on a full disk. [gatewayTLS.run] tries again.
	}
	return nil
}

func (in *inherited) load(path string) error {
	text, err := files.ReadTextFile(files.OS(), path, 1<<10)
	if err == nil {
		err = json.Unmarshal(text, in)
	}
	if err != nil {
		return &foci.Error{
			Kind: foci.Invalid, Where: path, Msg: "cannot be read", Err: vfs.Cause(err),
			Fix: "repair the file, or delete it to listen only on the addresses that the settings name",
		}
	}
	return nil
}

// save stores the value, unless it is stored already.
func (in *inherited) save() error {
	if in.unsaved == "" {
		return nil
	}
	text, err := json.Marshal(in)
	if err == nil {
		err = files.OS().WriteFile(in.unsaved, append(text, '\n'))
	}
	if err == nil {
		in.unsaved = ""
	}
	return err
}
