package clustercmd

import (
	"crypto/tls"
	"sync/atomic"

	"github.com/foci-store/foci/internal/cli/settings"
)

// ReloadedCertificate returns the certificate chain that the S3 listener has after it reloads the given files.
func ReloadedCertificate(certFile, keyFile string) ([][]byte, error) {
	f := listeners{certificate: new(atomic.Pointer[tls.Certificate])}
	var c settings.Node
	c.S3.Cert, c.S3.Key = certFile, keyFile
	if err := f.reload(&c); err != nil {
		return nil, err
	}
	return f.certificate.Load().Certificate, nil
}

type ConsoleEvent = consoleEvent

var StartConsole = startConsole

var StartTasks = startTasks

// Rehearsal returns a function that rehearses the restart of a node that has started with the present foci.toml.
func Rehearsal() (func() (string, error), error) {
	var s serveFlags
	running, err := s.settings()
	return func() (string, error) { return s.rehearseStart(&running) }, err
}
