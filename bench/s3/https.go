package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http/httptest"
	"os"
)

// The names of these files are those that MinIO expects.
const (
	certsDir = "certs"
	certFile = certsDir + "/public.crt"
	keyFile  = certsDir + "/private.key"
)

// withHTTPS returns a start function that first gives the server a certificate for the loopback address.
func withHTTPS(start func(*server) error) func(*server) error {
	return func(s *server) error {
		certified := httptest.NewTLSServer(nil)
		certified.Close()
		key, err := x509.MarshalPKCS8PrivateKey(certified.TLS.Certificates[0].PrivateKey)
		if err != nil {
			return err
		}
		s.clientTLS = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
		s.clientTLS.RootCAs.AddCert(certified.Certificate())
		if err := errors.Join(
			os.Mkdir(s.path(certsDir), 0o700),
			os.WriteFile(s.path(certFile), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certified.Certificate().Raw}), 0o600),
			os.WriteFile(s.path(keyFile), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600),
		); err != nil {
			return err
		}
		return start(s)
	}
}

// fociCertFlags returns the flags with which foci serve uses the server's certificate, if there is one.
func (s *server) fociCertFlags() []string {
	if s.clientTLS == nil {
		return nil
	}
	return []string{"--cert", s.path(certFile), "--cert-key", s.path(keyFile)}
}

// scheme returns the start of the server's URLs.
func (s *server) scheme() string {
	if s.clientTLS == nil {
		return "http://"
	}
	return "https://"
}
