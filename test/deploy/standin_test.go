package deploy

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// kubelet stands in for the scheduler and the kubelets of one namespace, so that a test needs no root. It runs the pods'
// commands as local processes, and differs from Kubernetes in these ways:
//
//   - A volume is a directory, and mount paths are replaced in commands, variables and ConfigMaps.
//   - Each pod has a loopback address, which replaces its DNS name and its wildcard addresses.
//   - A container that exits is not restarted.
//   - The preStop hook does not run.
type kubelet struct {
	chartRelease
	dir string

	mu   sync.Mutex
	pods map[string]*pod // pods holds the newest pod of each name.
}

// pod is a pod whose main container has started.
type pod struct {
	*logged
	uid string
	ip  string
	env []string
}

const maxPods = 5

func podIP(ordinal int) string { return fmt.Sprint("127.0.0.", 10+ordinal) }

func startKubelet(t *testing.T, c *controlPlane, namespace string) *kubelet {
	k := &kubelet{chartRelease: chartRelease{c, t, namespace}, dir: t.TempDir(), pods: map[string]*pod{}}
	ctx, cancel := context.WithCancel(context.Background())
	watch, err := c.send(ctx, c.token, "GET", k.path("pods?watch=true&timeoutSeconds=3600"), nil)
	check(t, err)
	var running sync.WaitGroup
	running.Go(func() {
		defer watch.Body.Close()
		terminate := map[string]context.CancelFunc{} // by the pod's UID
		for events := json.NewDecoder(watch.Body); ; {
			var event object
			if events.Decode(&event) != nil {
				return
			}
			manifest := at(event, "object")
			if text(event, "type") == "ERROR" {
				t.Errorf("the watch of the pods has failed: %v", manifest)
				return
			}
			uid := text(manifest, "metadata", "uid")
			if terminate[uid] == nil {
				var alive context.Context
				alive, terminate[uid] = context.WithCancel(ctx)
				running.Go(func() { k.run(ctx, alive, manifest) })
			}
			if at(manifest, "metadata", "deletionTimestamp") != nil {
				terminate[uid]()
			}
		}
	})
	t.Cleanup(func() {
		cancel()
		running.Wait()
		for name, p := range k.pods {
			if t.Failed() {
				t.Logf("the log of %s:\n%s", name, lastLines(p.output(), 40))
			}
		}
	})
	return k
}

// run runs a pod until one of the contexts ends. The context alive ends when the pod is deleted.
func (k *kubelet) run(ctx, alive context.Context, manifest any) {
	name := text(manifest, "metadata", "name")
	switch p, err := k.startPod(manifest); {
	case err != nil && alive.Err() == nil:
		k.t.Errorf("pod %s: %v", name, err)
	case err == nil:
		k.mu.Lock()
		k.pods[name] = p
		k.mu.Unlock()
		k.reportReady(alive, p, manifest)
		<-alive.Done()
		_ = p.cmd.Process.Signal(syscall.SIGTERM) // The process may have exited.
		select {
		case <-p.ended:
		case <-ctx.Done():
			p.kill()
		}
	}
	<-alive.Done()
	options := object{"gracePeriodSeconds": 0, "preconditions": object{"uid": text(manifest, "metadata", "uid")}}
	if ctx.Err() == nil {
		_, _ = k.call("DELETE", k.path("pods/"+name), options) // A pod that was never bound is already gone.
	}
}

// startPod binds a pod to a node, runs its init containers, and starts its container. Pod i runs on node i+1, so that its
// zone does not follow from its ordinal.
func (k *kubelet) startPod(manifest any) (*pod, error) {
	name := text(manifest, "metadata", "name")
	ordinal, _ := strconv.Atoi(name[strings.LastIndex(name, "-")+1:])
	node := fmt.Sprint("node-", (ordinal+1)%len(zones))
	if _, err := k.call("POST", k.path("pods/"+name+"/binding"), object{"metadata": object{"name": name}, "target": object{"name": node}}); err != nil {
		return nil, err
	}
	p := &pod{uid: text(manifest, "metadata", "uid"), ip: podIP(ordinal)}
	for _, c := range slices.Concat(list(manifest, "spec", "initContainers"), list(manifest, "spec", "containers")) {
		if p.logged != nil {
			if <-p.ended; !p.cmd.ProcessState.Success() {
				return nil, fmt.Errorf("the init container has failed: %s", p.output())
			}
		}
		localize, err := k.mount(p, manifest, c)
		if err != nil {
			return nil, err
		}
		p.env = []string{"PATH=" + os.Getenv("PATH"), "KUBERNETES_SERVICE_HOST=127.0.0.1", fmt.Sprint("KUBERNETES_SERVICE_PORT=", k.port)}
		for _, e := range list(c, "env") {
			field := map[string]string{"metadata.name": name, "spec.nodeName": node}[text(e, "valueFrom", "fieldRef", "fieldPath")]
			p.env = append(p.env, text(e, "name")+"="+field+localize(text(e, "value")))
		}
		var argv []string
		for _, arg := range slices.Concat(list(c, "command"), list(c, "args")) {
			argv = append(argv, localize(arg.(string)))
		}
		if at(c, "command") == nil {
			argv = append([]string{binary}, argv...)
		}
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Env = p.env
		if p.logged, err = launch(cmd, filepath.Join(k.dir, p.uid+".log")); err != nil {
			return nil, err
		}
	}
	return p, nil
}

var wildcard = regexp.MustCompile(`"(0\.0\.0\.0)?:(\d+)"`)

// mount prepares the volumes of a container. It returns the function that adapts a text to this machine.
func (k *kubelet) mount(p *pod, manifest, container any) (localize func(string) string, err error) {
	domain := text(manifest, "spec", "subdomain") + "." + k.namespace + ".svc.cluster.local"
	var seeds []string
	for i := range maxPods {
		seeds = append(seeds, fmt.Sprintf(`"%s:%v"`, podIP(i), portOf(manifest, "foci")))
	}
	pairs := []string{`"srv:_foci._tcp.` + domain + `"`, strings.Join(seeds, ", "), "POD." + domain, p.ip, "127.0.0.1:", p.ip + ":"}
	volumes, dirs := map[string]any{}, map[string]string{} // dirs maps mount paths to directories.
	for _, m := range list(container, "volumeMounts") {
		volume := named(list(manifest, "spec", "volumes"), text(m, "name"))
		dir := filepath.Join(k.dir, p.uid, text(m, "name"))
		if claim := text(volume, "persistentVolumeClaim", "claimName"); claim != "" {
			object, err := k.call("GET", k.path("persistentvolumeclaims/"+claim), nil)
			if err != nil {
				return nil, err
			}
			dir = filepath.Join(k.dir, text(object, "metadata", "uid")) // A claim that is created again has an empty volume.
		}
		err = errors.Join(err, os.MkdirAll(dir, 0o700))
		if parent := dirs[filepath.Dir(text(m, "mountPath"))]; parent != "" {
			link := filepath.Join(parent, filepath.Base(text(m, "mountPath")))
			err = errors.Join(err, os.RemoveAll(link), os.Symlink(dir, link))
		}
		volumes[dir], dirs[text(m, "mountPath")] = volume, dir
		pairs = append(pairs, text(m, "mountPath"), dir)
	}
	replacer := strings.NewReplacer(pairs...)
	localize = func(s string) string { return wildcard.ReplaceAllString(replacer.Replace(s), `"`+p.ip+`:$2"`) }
	for dir, volume := range volumes {
		for _, source := range append(list(volume, "projected", "sources"), volume) {
			err = errors.Join(err, k.fill(dir, source, manifest, localize))
		}
	}
	return localize, err
}

// fill writes the files of a Secret, a ConfigMap or a service account into a directory.
func (k *kubelet) fill(dir string, source, manifest any, localize func(string) string) (err error) {
	files := map[string]string{}
	switch secret, configMap := at(source, "secret"), text(source, "configMap", "name"); {
	case secret != nil:
		object, err := k.call("GET", k.path("secrets/"+cmp.Or(text(secret, "secretName"), text(secret, "name"))), nil)
		if err != nil && at(secret, "optional") != true {
			return err
		}
		for key := range fields(object, "data") {
			path := key
			if items := list(secret, "items"); items != nil {
				i := slices.IndexFunc(items, func(item any) bool { return text(item, "key") == key })
				if i < 0 {
					continue
				}
				path = text(items[i], "path")
			}
			value, _ := base64.StdEncoding.DecodeString(text(object, "data", key)) // The API server sends valid base64.
			files[path] = string(value)
		}
	case at(source, "serviceAccountToken") != nil:
		files["token"], err = k.accountToken(text(manifest, "spec", "serviceAccountName"))
		files["namespace"], files["ca.crt"] = k.namespace, k.ca
	case configMap != "" && configMap != "kube-root-ca.crt":
		var object object
		object, err = k.call("GET", k.path("configmaps/"+configMap), nil)
		for key := range fields(object, "data") {
			if files[key] = localize(text(object, "data", key)); strings.Contains(files[key], ".svc.") {
				err = fmt.Errorf("%s has a DNS name that the pod's Service does not provide:\n%s", key, files[key])
			}
		}
	}
	for name, content := range files {
		path := filepath.Join(dir, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o640))
	}
	return err
}

func (k *kubelet) accountToken(account string) (string, error) {
	response, err := k.call("POST", k.path("serviceaccounts/"+account+"/token"), object{"spec": object{}})
	return text(response, "status", "token"), err
}

// portOf returns the number of a pod's named port.
func portOf(manifest any, name string) any {
	return at(named(list(manifest, "spec", "containers", 0, "ports"), name), "containerPort")
}

// reportReady marks a pod as ready once all its probes have succeeded, and its node has opened all its listeners.
func (k *kubelet) reportReady(alive context.Context, p *pod, manifest any) {
	for _, probe := range []string{"startupProbe", "livenessProbe", "readinessProbe"} {
		get := at(manifest, "spec", "containers", 0, probe, "httpGet")
		for status(http.DefaultClient, fmt.Sprintf("http://%s:%v%s", p.ip, portOf(manifest, text(get, "port")), text(get, "path"))) != http.StatusOK ||
			!strings.Contains(p.output(), `"msg":"started"`) {
			select {
			case <-alive.Done():
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	}
	ready := object{"phase": "Running", "conditions": []object{{"type": "Ready", "status": "True", "lastTransitionTime": time.Now().UTC().Format(time.RFC3339)}}}
	if _, err := k.call("PATCH", k.path("pods/"+text(manifest, "metadata", "name")+"/status"), object{"status": ready}); err != nil && alive.Err() == nil {
		k.t.Errorf("reporting a pod as ready: %v", err)
	}
}
