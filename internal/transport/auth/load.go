package auth

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
)

// LoadKey reads the first key of a file with cluster keys.
func LoadKey(fsys files.FS, path string) (Key, error) {
	k, err := LoadKeys(fsys, path, nil)
	if err != nil {
		return Key{}, err
	}
	return k.list[0], nil
}

// LoadAuthority reads a separate authority from its certificate file and its private key file. The
// key file must not be world-readable.
func LoadAuthority(fsys files.FS, cert, key string) (*Authority, error) {
	certText, err := readFile(fsys, cert, maxPEM, false)
	if err != nil {
		return nil, err
	}
	keyText, err := readFile(fsys, key, maxPEM, true)
	if err != nil {
		return nil, err
	}
	a, err := ParseAuthority(certText, keyText)
	if err != nil {
		return nil, withPath(key, err)
	}
	return a, nil
}

// LoadCredential reads a client's credential. The file holds either the cluster key, or a bundle of
// the client's certificate, its private key and the CA certificate.
func LoadCredential(fsys files.FS, path string, log *slog.Logger) (*Credentials, error) {
	text, err := readFile(fsys, path, maxPEM, true)
	if err != nil {
		return nil, err
	}
	switch {
	case bytes.Contains(text, []byte("-----BEGIN ")):
		c, err := newCertificates(log, time.Now, &bundleSource{fsys, path})
		if err != nil {
			return nil, withPath(path, err)
		}
		return WithCertificates(c, nil), nil
	case bytes.Contains(text, []byte(oldClientPrefix)):
		return nil, &foci.Error{
			Kind: foci.Invalid, Where: path, Msg: "the file is a client key of release 0.1.0, and not a certificate",
			Fix: "create a new credential with foci client-credential NAME --key cluster.key",
		}
	case !bytes.Contains(text, []byte(keyPrefix)):
		return nil, withPath(path, foci.Errorf(foci.Invalid, "this is not a client credential: it contains neither PEM certificates nor a cluster key"))
	}
	k, err := LoadKeys(fsys, path, log)
	if err != nil {
		return nil, err
	}
	return WithKeys(k), nil
}

// LoadSecret reads a text file of at most limit bytes. It fails if all users of the machine have
// access to the file.
func LoadSecret(fsys files.FS, path string, limit int64) ([]byte, error) {
	return readFile(fsys, path, limit, true)
}

// readFile reads a small text file. A secret file must not be world-readable.
// The mode is checked on the open file, so the file cannot be swapped after the
// check.
func readFile(fsys files.FS, path string, limit int64, secret bool) ([]byte, error) {
	f, err := fsys.Open(path)
	if err != nil {
		return nil, unreadable(path, err)
	}
	defer f.Close()
	if secret {
		if err := checkMode(f, path); err != nil {
			return nil, err
		}
	}
	text, err := files.ReadText(f, limit)
	if foci.KindOf(err) == foci.Invalid {
		return nil, withPath(path, err)
	}
	if err != nil {
		return nil, unreadable(path, err)
	}
	return text, nil
}

// checkMode fails if all users of the machine have access to the open file.
func checkMode(f fs.File, path string) error {
	exposure, err := files.Exposed(f, path)
	if err != nil {
		return unreadable(path, err)
	}
	if exposure != nil {
		return &foci.Error{Kind: foci.Denied, Where: path, Msg: "other users of this machine can read this secret (" + exposure.Detail + ")", Fix: exposure.Fix}
	}
	return nil
}

func unreadable(path string, err error) error {
	return &foci.Error{Kind: foci.Invalid, Where: path, Msg: "cannot be read", Err: withoutPath(err), Fix: "specify a file that foci init or foci client-credential created"}
}

// withoutPath returns the cause of a file system error, for a message that names the path itself.
func withoutPath(err error) error {
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		return p.Err
	}
	return err
}

// withPath adds the file's path to an error about its content.
func withPath(path string, err error) error {
	if e, ok := errors.AsType[*foci.Error](err); ok && e.Where != "" {
		return err
	}
	return &foci.Error{Kind: foci.KindOf(err), Where: path, Msg: "cannot be used", Err: err}
}

// stamps returns a string that changes when the modification time, size or mode
// of any of the files changes.
func stamps(fsys files.FS, paths ...string) string {
	var b []byte
	for _, p := range paths {
		if info, err := fsys.Stat(p); err != nil {
			b = fmt.Appendf(b, "%v;", err)
		} else {
			b = fmt.Appendf(b, "%d %d %v;", info.ModTime().UnixNano(), info.Size(), info.Mode())
		}
	}
	return string(b)
}
