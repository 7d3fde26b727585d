package server

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// inheritedFile holds an [inherited] value in the node's directory.
const inheritedFile = "listeners.json"

// inherited describes how a node has listened at its last start. The node keeps listening that way, so that neither a
// restart nor an upgrade locks out a client or exposes more.
type inherited struct {
	// AllInterfaces reports that :PORT, 0.0.0.0 and [::] stand for all addresses of both families, as before release 0.9.0.
	AllInterfaces bool `json:"all_interfaces"`
	// Scheme is "http" if S3 keeps serving plain HTTP beyond loopback without a setting, and otherwise "https". It is empty
	// in a file of release 0.9.0.
	Scheme string `json:"scheme"`
	// WasPlain is set by release 0.9.0 if S3 has served plain HTTP beyond loopback before that release.
	WasPlain bool `json:"plain_http,omitempty"`

	unsaved string // unsaved is the path of the file until the value has been stored.
}

// inherit determines s.inherited. It must run before the node starts, because only the layout's format shows that the
// directory comes from a release before 0.9.0.
func (s *Server) inherit() error {
	c, in := &s.settings, &s.inherited
	path := filepath.Join(c.Dir, inheritedFile)
	_, absent := files.OS().Stat(path) // The node reports a directory that it cannot use.
	if absent == nil {
		if err := in.load(path); err != nil {
			return err
		}
	}
	stored, s3 := *in, gatewaySettings(c, s.cfg.FallbackS3)
	var l *layout.Layout
	if in.Scheme == "" {
		l, _ = identity.LoadLayout(s.cfg.Host.Files(), c.Dir, identity.LayoutFile) // The node reports a damaged layout.
	}
	isNewlyExposed := s.prepared != nil && (s.prepared.IsNewDir() || s.prepared.WasOnLoopback() && hostsOf(c) != nil)
	if l != nil && !isNewlyExposed {
		if absent != nil && l.IsBefore090() {
			in.AllInterfaces = slices.ContainsFunc([]string{s3.Listen, c.Console.Listen, c.Metrics}, settings.IsExposed)
			in.WasPlain = true
		}
		if in.Scheme = l.Gateways.Scheme; in.Scheme == "" && in.WasPlain {
			in.Scheme = layout.SchemeHTTP
		}
		if l.Unmigrated != nil && !l.IsBefore090() {
			if err := s.refuseFirstExposure(); err != nil {
				return err
			}
		}
	}

	// The chart gives its choice at each start, and chooses plain HTTP only for a Service that stays inside Kubernetes.
	isChartsChoice := s.isPod && s3.PlainHTTP != nil
	if in.isPlain(s3) && settings.IsExposed(s3.Listen) && s3.Cert == "" && !isChartsChoice {
		in.Scheme = layout.SchemeHTTP
	} else {
		in.Scheme = layout.SchemeHTTPS
	}
	in.WasPlain = false
	if *in != stored {
		in.unsaved = path
	}
	// If the node fails to start, the next start must not draw other conclusions from the layout. In all other cases, the
	// value is saved when the node has locked its directory.
	if l != nil && (l.Unmigrated != nil || l.Gateways.Scheme == layout.SchemeHTTP) {
		_ = in.save() // A node must start on a full disk. [gatewayTLS.run] tries again.
	}
	return nil
}

// refuseFirstExposure fails if the first start after release 0.9.0 would open a listener on the network that the former
// flags have kept off it. That release has not recorded --s3 and --console, but has stored a certificate for each listener
// that served HTTPS on the network by default.
func (s *Server) refuseFirstExposure() error {
	if s.prepared == nil {
		return nil
	}
	c := &s.settings
	lacks := func(path string) bool {
		_, err := files.OS().Stat(path)
		return errors.Is(err, fs.ErrNotExist)
	}
	isDefaultS3, isDefaultConsole := s.prepared.HasDefaultListeners()
	needsCA := settings.IsExposed(c.S3.Listen) && c.S3.Cert == "" && c.S3.PlainHTTP == nil && !s.inherited.isPlain(&c.S3)
	opensS3 := isDefaultS3 && needsCA && lacks(caFileOf(c.Dir))
	opensConsole := isDefaultConsole && settings.IsExposed(c.Console.Listen) && c.Console.SelfSigned && lacks(filepath.Join(c.Dir, selfSignedFile))
	if !opensS3 && !opensConsole {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: "this start may open S3 or the console to more machines than before, because release 0.9.0 has not recorded its flags",
		Fix: "repeat the former flags once; or give --s3 127.0.0.1:9000 --console 127.0.0.1:9001 for loopback, or --s3 :9000 --console :9001 for the node's addresses",
	}
}

// isPlain reports whether a gateway's settings, or else its last start, have chosen plain HTTP.
func (in *inherited) isPlain(s *settings.S3) bool {
	if s.PlainHTTP != nil {
		return *s.PlainHTTP
	}
	return in.Scheme == layout.SchemeHTTP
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
