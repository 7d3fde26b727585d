package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
)

var secretLine = regexp.MustCompile(`(?m)^secret_key\W+(\S+)`)

// useAdminKeys waits for the S3 keys that foci serve writes into a node's directory, and keeps them for the client.
func (s *server) useAdminKeys(dir string) error {
	return eventually(func() error {
		keys, err := os.ReadFile(s.path("%s/s3.keys", dir))
		match := secretLine.FindSubmatch(keys)
		if match == nil {
			return errors.Join(errors.New("the server has not written its S3 keys"), err)
		}
		s.access, s.secret = "admin", string(match[1])
		return nil
	})
}

// startFociNodes joins three foci serve processes. Unlike foci up, these nodes accept a certificate.
func startFociNodes(s *server) error {
	if err := os.Setenv("XDG_CONFIG_HOME", s.path("config")); err != nil { // The commands must not use the user's CLI contexts.
		return err
	}
	for i := range nodes {
		config := s.path("node%d.toml", i)
		args := append(s.fociCertFlags(), "--config", config, "--dir", s.path("node%d", i), "--name", fmt.Sprint("node", i), "--allow-system-disk",
			"--s3", s.addr(i), "--addr", s.addr(nodes+i), "--console", s.addr(2*nodes+i), s.path("drive%d", i))
		if i > 0 {
			invitation, err := s.command("", "invite", "--dir", s.path("node0"))
			if err != nil {
				return err
			}
			args = append(args, strings.Fields(invitation)...)
		}
		err := errors.Join(os.Mkdir(s.path("drive%d", i), 0o700), os.WriteFile(config, fmt.Appendf(nil, "machine = \"machine%d\"\n", i), 0o600))
		if err := errors.Join(err, s.spawn(nil, append([]string{"serve"}, args...)...)); err != nil {
			return err
		}
		if err := eventually(func() error { return s.hasStarted(i + 1) }); err != nil {
			return err
		}
	}
	_, err := s.command("", "layout", "placement", "--wait", "--remote", s.addr(nodes), "--credential", s.path("node0/admin.credential"))
	return errors.Join(err, s.useAdminKeys("node0"))
}

// hasStarted returns nil if the given number of Foci nodes have announced that they serve.
func (s *server) hasStarted(count int) error {
	log, err := os.ReadFile(s.path("log"))
	if err == nil && strings.Count(string(log), "serves at") < count {
		err = fmt.Errorf("node %d has not started", count-1)
	}
	return err
}
