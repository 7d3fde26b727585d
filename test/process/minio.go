package process

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// MinIO is a real MinIO server on loopback. It supports versioning, object lock and SSE-S3.
type MinIO struct {
	Addr                 string // Addr is host:port.
	URL                  string // URL is the address for a destination.
	AccessKey, SecretKey string

	t   testing.TB
	dir string
	cmd *exec.Cmd // cmd is nil while the server is down.
	log bytes.Buffer
}

// minioPatience limits the start of MinIO on a busy machine.
const minioPatience = 3 * time.Minute

// StartMinIO starts MinIO with an empty data directory, and returns when it is ready. The server ends with the test.
// StartMinIO skips the test if MinIO is not installed.
func StartMinIO(t testing.TB) *MinIO {
	t.Helper()
	if _, err := exec.LookPath("minio"); err != nil {
		t.Skip("this test needs the program minio")
	}
	m := &MinIO{Addr: testports.Addr(t), AccessKey: "minio-test", SecretKey: "minio-test-secret", t: t, dir: t.TempDir()}
	m.URL = "http://" + m.Addr
	t.Cleanup(func() {
		if m.Kill(); t.Failed() && m.log.Len() > 0 {
			t.Logf("the last output of MinIO was: %s", m.log.Bytes()[max(0, m.log.Len()-1500):])
		}
	})
	m.Start()
	return m
}

// Secret returns the content of the secret file for foci destination add.
func (m *MinIO) Secret() string { return m.AccessKey + "\n" + m.SecretKey + "\n" }

// Start restarts the server after Kill, with the same address and data, and returns when it is ready.
func (m *MinIO) Start() {
	m.t.Helper()
	cmd := exec.Command("minio", "server", "--quiet", "--address", m.Addr, filepath.Join(m.dir, "data"))
	cmd.Env = []string{
		"HOME=" + m.dir, "MINIO_ROOT_USER=" + m.AccessKey, "MINIO_ROOT_PASSWORD=" + m.SecretKey,
		"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off",
		"MINIO_KMS_SECRET_KEY=default:" + base64.StdEncoding.EncodeToString(bytes.Repeat([]byte("k"), 32)),
		"MINIO_CI_CD=on", // Otherwise MinIO rejects a directory on the root disk and reserves gigabytes of memory.
	}
	cmd.Stdout, cmd.Stderr = &m.log, &m.log
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.cmd = cmd
	probe := &http.Client{Timeout: minioPatience, Transport: &http.Transport{DisableKeepAlives: true}}
	testwait.Until(m.t, minioPatience, "MinIO starts", func() error {
		res, err := probe.Get(m.URL + "/minio/health/cluster")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d", res.StatusCode)
		}
		return nil
	})
}

// Kill ends the server with SIGKILL and returns when it is gone. It does nothing if the server is down.
func (m *MinIO) Kill() {
	if m.cmd == nil {
		return
	}
	_ = m.cmd.Process.Kill() // The process may have exited already.
	_ = m.cmd.Wait()         // The exit status only reports the signal.
	m.cmd = nil
}
