package container

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/auth"
)

func TestMerge(t *testing.T) {
	// A source is written as the cluster's letter and the key's digit. The given Secret also names its node.
	source := func(text string) *cluster {
		if text == "" {
			return nil
		}
		return &cluster{keys: []auth.Key{{text[1]}}, sharedState: sharedState{Origin: &foci.Birth{text[0]}}, layout: &layout.Layout{Members: layout.Members{Nodes: []layout.Node{{Name: text[2:]}}}}}
	}
	for _, c := range []struct{ shared, own, given, want string }{
		{"", "", "", "none"},
		{"a1", "", "", "a1"},
		{"", "a1", "", "a1"},
		{"", "", "a1foci-0", "a1"},
		{"a2", "a1", "", "a2"},
		{"a2", "a1", "a3outside", "a3"},
		{"a1", "a1", "b2other-0", "a1"},
		{"", "", "b2other-0", "no node named after a pod"},
		{"a1", "b1", "", "belong to different clusters"},
		{"", "a1", "b2foci-0", "describes another cluster"},
		{"a1", "", "b2foci-0", "describes another cluster"},
	} {
		merged, err := (&podSpec{Release: "foci"}).merge(source(c.shared), source(c.own), source(c.given))
		got := "none"
		if err != nil {
			got = err.Error()
		} else if merged != nil {
			got = string([]byte{merged.Origin[0], merged.keys[0][0]})
		}
		if !strings.Contains(got, c.want) || err != nil && len(c.want) == 2 {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestUnmountedClaims(t *testing.T) {
	s := &podSpec{Release: "my-foci", Disks: 2}
	for claim, want := range map[string]bool{
		"data-my-foci-2": false, "disk2-my-foci-0": false, "data-my-foci-3": true, "disk3-my-foci-0": true,
		"data-my-foci-2-3": false, "data-other-7": false, "logs-my-foci-7": false, "data-my-foci-07": false, "disk3-other-0": false,
	} {
		if got := s.isUnmounted(claim, 3); got != want {
			t.Errorf("%s: got %v", claim, got)
		}
	}
}

func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// The value settings overrides the chart's endpoints, and only a generated cluster gets the automatic endpoints.
func TestPodConfig(t *testing.T) {
	s := &podSpec{
		Config:       writeFile(t, t.TempDir(), "foci.toml", "name = 'POD'\nkey = 'cluster.key'\n[console]\nlisten = ':8001'\n"),
		Settings:     tomlTable{"console": tomlTable{"listen": ":9001", "self_signed": true}},
		AutoSettings: tomlTable{"s3": tomlTable{"listen": ":9000"}},
	}
	for generated, s3 := range map[bool]string{true: ":9000", false: ""} {
		_, c, err := s.config("foci-1", generated)
		must(t, err)
		if c.Name != "foci-1" || c.S3.Listen != s3 || c.Console.Listen != ":8001" || !c.Console.SelfSigned {
			t.Errorf("generated %v: the settings are %+v", generated, c)
		}
	}
}

// podEnvironment returns the environment of the pod foci-0. The handler takes the place of the Kubernetes API, and extra
// holds further settings.
func podEnvironment(t *testing.T, extra string, handler http.HandlerFunc) hostenv.Host {
	api := bubble.TLSServer(t, handler)
	host, port, _ := net.SplitHostPort(api.Listener.Addr().String())
	mounts := t.TempDir()
	writeFile(t, mounts, "ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})))
	writeFile(t, mounts, "token", "token")
	writeFile(t, mounts, "namespace", "default")
	config := writeFile(t, mounts, "foci.toml", "name = 'POD'\nkey = 'cluster.key'\n"+extra)
	spec := fmt.Sprintf(`{"release": "foci", "secret": "foci-keys", "config": %q, "serviceAccount": %q, "disks": 1, "groups": 3,
		"protocol": %d, "autoSettings": {"s3": {"listen": ":9000"}}}`, config, mounts, wire.Protocol)
	h := hostWith("FOCI_POD="+spec, "FOCI_POD_NAME=foci-0", "KUBERNETES_SERVICE_HOST="+host, "KUBERNETES_SERVICE_PORT="+port)
	h.Network = bubble.Net(t)
	return h
}

// restartPod prepares a pod that has data and belongs to a generated cluster, with the arguments of [podEnvironment].
// It checks that the pod keeps its key.
func restartPod(t *testing.T, extra string, handler http.HandlerFunc) (p *Pod) {
	dir, env := t.TempDir(), podEnvironment(t, extra, handler)
	_, err := prepare(t, dir, "foci-0")
	must(t, err)
	writeFile(t, dir, stateFile, `{"generated": true}`)
	before, err := readKeys(dir)
	must(t, err)
	p, err = PreparePod(t.Context(), env, dir, quiet)
	must(t, err)
	if after, err := readKeys(dir); err != nil || after[0] != before[0] {
		t.Errorf("the key has changed: %v", err)
	}
	return p
}

func TestFoundingPodEncryptsByDefault(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := restartPod(t, "", func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, `{"metadata": {"name": "foci-keys", "resourceVersion": "1"}, "spec": {"replicas": 1}}`)
		})
		p.vol, p.registered = &volume{fs: vfs.OS(), dir: t.TempDir()}, true
		p.config.Encryption.MasterKeyFile = writeFile(t, t.TempDir(), "master.key", string(keyring.NewFile(keyring.Default)))
		p.config.Addresses = []settings.Address{{Addr: "127.0.0.1:1025:2"}}
		own, err := p.planNode(1)
		must(t, err)
		secret, err := p.api.OpenSecret(t.Context(), p.spec.Secret)
		must(t, err)
		founded, err := p.found(t.Context(), secret, &cluster{Founders: map[string]founder{own.Name: {Node: own}}})
		must(t, err)
		if got := founded.layout.DefaultEncryption; got != keyring.Default {
			t.Errorf("the new cluster has the default encryption %q", got)
		}
	})
}

func unavailable(w http.ResponseWriter, _ *http.Request) {
	w.WriteHeader(http.StatusServiceUnavailable)
}

// A pod with data starts while the Kubernetes API refuses its requests.
func TestPodStartsWithoutAPI(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		restartPod(t, "", unavailable)
	})
}

func TestStoppingPodWaitsForAPI(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const short, long = 3, 100 // A short series of failures ends within apiWait, and a long series does not.
		var failures, status atomic.Int32
		p := restartPod(t, "", func(w http.ResponseWriter, r *http.Request) {
			switch {
			case !strings.Contains(r.URL.Path, "/statefulsets/"):
				fmt.Fprint(w, `{"metadata": {"name": "foci-keys", "resourceVersion": "1"}}`)
			case failures.Add(-1) >= 0:
				w.WriteHeader(int(status.Load()))
			default:
				fmt.Fprint(w, `{"spec": {"replicas": 3}}`)
			}
		})
		p.ordinal = 3
		for name, c := range map[string]struct {
			status, failures int32
			sinceSync        time.Duration
			firstPodIsUp     bool
			want             int
		}{
			"new outage":           {http.StatusServiceUnavailable, long, time.Minute, true, 3},
			"old outage":           {http.StatusServiceUnavailable, long, time.Hour, true, 0},
			"starting API server":  {http.StatusForbidden, short, time.Minute, true, 3},
			"removed role binding": {http.StatusForbidden, long, time.Minute, true, 0},
			"uninstall":            {http.StatusUnauthorized, short, time.Minute, false, 0},
		} {
			status.Store(c.status)
			failures.Store(c.failures)
			p.reachedAPI = time.Time{}
			_, err := p.syncSecret(t.Context())
			must(t, err)
			time.Sleep(c.sinceSync)
			if got := p.awaitReplicas(t.Context(), func() bool { return c.firstPodIsUp }); got != c.want {
				t.Errorf("%s: the pod reads %d replicas, want %d", name, got, c.want)
			}
		}
	})
}

// The value settings can add to an automatic endpoint without repeating its address.
func TestSettingsExtendAutomaticEndpoint(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		if s3 := restartPod(t, "s3.disable_signature_v2 = true\n", unavailable).config.S3; s3.Listen != ":9000" || !s3.DisableSignatureV2 {
			t.Errorf("the settings are %+v", s3)
		}
	})
}

// An installation of an earlier chart may have an unrelated Secret with the name of the pods' Secret.
func TestUnrelatedSecretIsLeftAlone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := restartPod(t, "", func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet {
				t.Errorf("the pod sends %s %s", r.Method, r.URL)
			}
			fmt.Fprint(w, `{"metadata": {"name": "foci-keys", "resourceVersion": "1"}, "data": {"accessKey": "YXBw", "secretKey": "YXBwLXNlY3JldA=="}}`)
		})
		if name := p.vol.state().AccessKey; name != "" {
			t.Errorf("%s has become the root user", name)
		}
	})
}

func TestReplacedKeyIsKept(t *testing.T) {
	v, lock, err := openVolume(vfs.OS(), t.TempDir())
	must(t, err)
	defer lock.Close()
	for _, keys := range [][]auth.Key{{{1}}, {{2}, {1}}, {{2}}, {{3}}} {
		must(t, v.saveKeys(keys))
	}
	kept, _ := filepath.Glob(v.path("cluster.key.replaced-*"))
	if len(kept) != 1 {
		t.Fatalf("the copies are %v", kept)
	}
	if text, _ := os.ReadFile(kept[0]); string(text) != keyText(2) {
		t.Error("the copy has the wrong key")
	}
}

// The released chart needs a layout in the given Secret only for an empty volume.
func TestGivenKeyWithoutLayout(t *testing.T) {
	p := &Pod{Node: Node{vol: &volume{fs: vfs.OS(), dir: t.TempDir()}}, spec: &podSpec{}}
	p.spec.Given.Dir = t.TempDir()
	writeFile(t, p.spec.Given.Dir, "cluster.key", keyText(1))
	_, _, err := p.localSources()
	wantError(t, "with an empty volume", err, "lacks cluster.key or layout.json")
	_, err = prepare(t, p.vol.dir, "foci-0")
	must(t, err)
	own, given, err := p.localSources()
	must(t, err)
	if c, err := p.spec.merge(nil, own, given); err != nil || c.keys[0] != (auth.Key{1}) {
		t.Errorf("the given key is not used: %v", err)
	}
	must(t, p.vol.update(func(s *volumeState) { s.Generated = true }))
	if _, given, err := p.localSources(); given != nil || err != nil {
		t.Errorf("a generated cluster takes its key from a Secret that the user has not named: %v", err)
	}
}

func TestChangedCertificateIsReloaded(t *testing.T) {
	reloads, dir := 0, t.TempDir()
	p := &Pod{Node: Node{config: &settings.Node{S3: settings.S3{Cert: writeFile(t, dir, "tls.crt", "first")}}}}
	p.Reload = func() { reloads++ }
	p.reloadCertificate()
	writeFile(t, dir, "tls.crt", "second")
	p.reloadCertificate()
	p.reloadCertificate()
	if reloads != 1 {
		t.Errorf("one change of the certificate has caused %d reloads", reloads)
	}
}

func FuzzPodSpec(f *testing.F) {
	f.Add(`{"release": "foci", "protocol": ` + fmt.Sprint(wire.Protocol) + `, "secret": "s", "config": "c", "disks": 1, "zones": ["a"], "buckets": [{"name": "docs", "quota": "1GiB"}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := parsePodSpec(text); err == nil && (s.copies() < 1 || s.Disks > MaxDisks || s.ordinal(s.Release+"-7") != 7) {
			t.Errorf("accepted %+v", s)
		}
	})
}

// A Secret that has been written needs no further change.
func FuzzSecret(f *testing.F) {
	f.Add(`{"origin": "00000000-0000-0000-0000-000000000001", "generated": true}`, keyText(1), "token\n")
	f.Add(`{"founders": {"foci-0": {"volume": "v", "node": {"Name": "foci-0", "Addrs": ["a:1:2-0"]}}}}`, "", "")
	f.Fuzz(func(t *testing.T, state, key, token string) {
		data := map[string][]byte{stateField: []byte(state), "cluster.key": []byte(key), tokenFile: []byte(token)}
		for round := range 2 {
			c, err := decodeSecret(data)
			if err != nil {
				return
			}
			changes, err := c.changes(data, nil)
			if err == nil && round == 1 && len(changes) > 0 {
				t.Fatalf("the Secret changes again: %q", changes)
			}
			for field, value := range changes {
				data[field] = value
			}
		}
	})
}
