package container

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/websocket"

	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/server/kubeapi"
)

// These values are parts of a pod's metadata.
var (
	oldLabels = `"labels": {}`
	newLabels = fmt.Sprintf(`"labels": {%q: "%d"}`, protocolLabel, wire.Protocol)
)

// upgradeAPI stands in for the Kubernetes API during an upgrade.
type upgradeAPI struct {
	pods     []string // pods holds the metadata of foci-0, foci-1 and so on.
	template string
	// outputs holds the output of each command, or "exit N". Commands in foci-0 fail if firstIsDown is set.
	outputs     map[string]string
	firstIsDown bool

	mu      sync.Mutex
	changes []string // changes lists the deletions and the maintenance.
}

func (a *upgradeAPI) note(change string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.changes = append(a.changes, change)
}

func (a *upgradeAPI) noted() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strings.Join(slices.Sorted(slices.Values(a.changes)), " ")
}

func (a *upgradeAPI) serve(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method == http.MethodDelete:
		a.note(path.Base(r.URL.Path))
		fmt.Fprint(w, "{}")
	case strings.HasSuffix(r.URL.Path, "/foci-0/exec") && a.firstIsDown:
		unavailable(w, r)
	case strings.HasSuffix(r.URL.Path, "/exec"):
		websocket.Handler(a.exec).ServeHTTP(w, r)
	case strings.HasSuffix(r.URL.Path, "/pods"):
		var items []string
		for i, metadata := range a.pods {
			items = append(items, fmt.Sprintf(`{"metadata": {"name": "foci-%d", %s}}`, i, metadata))
		}
		fmt.Fprintf(w, `{"items": [%s]}`, strings.Join(items, ","))
	default:
		fmt.Fprintf(w, `{"spec": {"template": {"metadata": {%s}}}}`, a.template)
	}
}

func (a *upgradeAPI) exec(conn *websocket.Conn) {
	command := conn.Request().URL.Query()["command"][1]
	if command == "maintenance" {
		a.note(command)
	}
	messages := []string{"\x01" + a.outputs[command], "\x03" + `{"status": "Success"}`}
	if code, fails := strings.CutPrefix(a.outputs[command], "exit "); fails {
		messages = []string{"\x03" + `{"details": {"causes": [{"reason": "ExitCode", "message": "` + code + `"}]}}`}
	}
	for _, m := range messages {
		_ = websocket.Message.Send(conn, []byte(m)) // The client reports a missing status.
	}
}

func TestNewPodReplacesOldPods(t *testing.T) {
	stopping := oldLabels + ", " + terminating
	for name, c := range map[string]struct {
		api  *upgradeAPI
		want string
	}{
		"new protocol":      {&upgradeAPI{pods: []string{oldLabels, oldLabels, newLabels}, template: newLabels}, "foci-0 foci-1 foci-2"},
		"same protocol":     {&upgradeAPI{pods: []string{newLabels, newLabels, newLabels}, template: newLabels}, ""},
		"old pods stopping": {&upgradeAPI{pods: []string{stopping, stopping, newLabels}, template: newLabels}, ""},
		"rollback":          {&upgradeAPI{pods: []string{newLabels, newLabels, oldLabels}, template: oldLabels}, ""},
	} {
		p := podWithAPI(t, c.api.serve)
		if deleted := p.replaceOldPods(t.Context()); c.api.noted() != c.want || deleted != (c.want != "") {
			t.Errorf("%s: the pod reports %v, and has deleted %q, want %q", name, deleted, c.api.noted(), c.want)
		}
	}
}

// podWithAPI returns a pod that has only its description and its client of the Kubernetes API.
func podWithAPI(t *testing.T, handler http.HandlerFunc) *Pod {
	env := podEnvironment(t, "", handler).Getenv
	spec, err := parsePodSpec(env(envPod))
	must(t, err)
	api, err := kubeapi.New(spec.ServiceAccount, env, nil)
	must(t, err)
	return &Pod{Node: Node{log: quiet}, spec: spec, api: api}
}

func TestPrepareUpgrade(t *testing.T) {
	const (
		mounted = `{"name": "idle"}` + "\n" + `{"name": "home", "mounts": [{"host": "laptop", "path": "/mnt", "active": true}]}` + "\n"
		crashed = `{"name": "home", "mounts": [{"host": "laptop", "path": "/mnt"}]}` + "\n"
		heals   = `{"enabled": true, "maintenance": [{"node": "foci-1", "remaining_ns": 7200000000000}]}`
		paused  = `{"enabled": true, "maintenance": [{"remaining_ns": 7200000000000}]}`
	)
	old := []string{oldLabels, oldLabels, oldLabels}
	for name, c := range map[string]struct {
		pods                 []string
		systems, healing     string
		firstIsDown          bool
		wantChange, wantText string
	}{
		"same protocol":       {pods: []string{newLabels, newLabels}, systems: mounted, healing: heals},
		"active mount":        {pods: old, systems: mounted, healing: heals, wantText: `home on host "laptop" at "/mnt"`},
		"crashed mount":       {pods: old, systems: crashed, healing: heals, wantChange: "maintenance"},
		"first pod is down":   {pods: old, healing: heals, firstIsDown: true, wantChange: "maintenance"},
		"longer maintenance":  {pods: old, healing: paused},
		"healing is off":      {pods: old, healing: `{"enabled": false}`},
		"no healing command":  {pods: old, healing: "exit 2"},
		"unknown mounts":      {pods: old, systems: "exit 1", healing: heals, wantText: "--no-hooks"},
		"unknown healing":     {pods: old, healing: "exit 1", wantText: "--no-hooks"},
		"replicas is lowered": {pods: append(old[:3:3], oldLabels), healing: heals, wantText: "lowers replicas to 3"},
	} {
		api := &upgradeAPI{pods: c.pods, outputs: map[string]string{"fs": c.systems, "healing": c.healing}, firstIsDown: c.firstIsDown}
		err := PrepareUpgrade(t.Context(), 3, podEnvironment(t, "", api.serve).Getenv, io.Discard)
		if (err != nil) != (c.wantText != "") || !strings.Contains(fmt.Sprint(err), c.wantText) || api.noted() != c.wantChange {
			t.Errorf("%s: the error is %v and the changes are %q, want %q and %q", name, err, api.noted(), c.wantText, c.wantChange)
		}
	}
}

// A new image under an earlier chart must stop the rollout before it touches a volume.
func TestPodRefusesChartOfAnotherProtocol(t *testing.T) {
	_, err := parsePodSpec(`{"release": "foci", "secret": "s", "config": "c", "disks": 1}`)
	wantError(t, "without a protocol", err, "use the chart and the image of the same release")
}
