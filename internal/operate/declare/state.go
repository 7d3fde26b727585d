package declare

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/throttle"
)

// state holds all resources by name. It is the schema of a declaration.
type state struct {
	Policies     map[string]policy      `yaml:"policies"`
	UserGroups   map[string]userGroup   `yaml:"user_groups,omitempty"`
	Users        map[string]user        `yaml:"users"`
	AccessKeys   map[string]accessKey   `yaml:"access_keys,omitempty"`
	Roles        map[string]role        `yaml:"roles"`
	Providers    map[string]provider    `yaml:"providers"`
	Destinations map[string]endpoint    `yaml:"destinations"`
	Quotas       map[string]prefixQuota `yaml:"quotas,omitempty"`
	Buckets      map[string]bucket      `yaml:"buckets"`
	Mirrors      map[string]mirroring   `yaml:"mirrors"`
	Backups      map[string]backup      `yaml:"backups"`
	Alerts       map[string]alert       `yaml:"alerts"`
}

// The nouns of the resources to which other code refers.
const (
	aPolicy      = "policy"
	aUser        = "user"
	aUserGroup   = "user group"
	anAccessKey  = "access key"
	aRole        = "role"
	aProvider    = "provider"
	aDestination = "destination"
	aBucket      = "bucket"
	aQuota       = "quota"
)

// sections lists the kinds of resources. Within a phase, their steps run in this order.
var sections = []section{
	sectionOf[policy]{"policies", aPolicy, policies{}, func(s *state) *map[string]policy { return &s.Policies }},
	sectionOf[userGroup]{"user_groups", aUserGroup, userGroups{}, func(s *state) *map[string]userGroup { return &s.UserGroups }},
	sectionOf[user]{"users", aUser, users{}, func(s *state) *map[string]user { return &s.Users }},
	sectionOf[accessKey]{"access_keys", anAccessKey, accessKeys{}, func(s *state) *map[string]accessKey { return &s.AccessKeys }},
	sectionOf[role]{"roles", aRole, roles{}, func(s *state) *map[string]role { return &s.Roles }},
	sectionOf[provider]{"providers", aProvider, providers{}, func(s *state) *map[string]provider { return &s.Providers }},
	sectionOf[endpoint]{"destinations", aDestination, destinations{}, func(s *state) *map[string]endpoint { return &s.Destinations }},
	sectionOf[prefixQuota]{"quotas", aQuota, quotas{}, func(s *state) *map[string]prefixQuota { return &s.Quotas }},
	sectionOf[bucket]{"buckets", aBucket, buckets{}, func(s *state) *map[string]bucket { return &s.Buckets }},
	sectionOf[mirroring]{"mirrors", "mirror", mirrors{}, func(s *state) *map[string]mirroring { return &s.Mirrors }},
	sectionOf[backup]{"backups", "backup", schedules{}, func(s *state) *map[string]backup { return &s.Backups }},
	sectionOf[alert]{"alerts", "alerts", alerting{}, func(s *state) *map[string]alert { return &s.Alerts }},
}

// kind reads and changes the resources of one type. T is a struct whose tagged fields are the settings.
type kind[T any] interface {
	// read returns at least the selected resources. It adds a note for everything that the format cannot express.
	read(ctx context.Context, c *cluster, s selection) (map[string]T, error)
	// blank returns the default settings of a new resource.
	blank() T
	// normalize gives declared settings the form in which the read method will return them.
	normalize(e *entry, old T, next *T)
	// references lists the resources that a resource needs.
	references(name string, v T) []reference
	// plan validates a declared resource, and adds the steps and risks of its changes. For a new resource, the old
	// argument is the result of the blank method.
	plan(ctx context.Context, p *Plan, e *entry, old, next T) error
}

// remover is a kind whose resources can be pruned.
type remover interface {
	// remove returns the step that removes a resource, and the step's phase.
	remove(p *Plan, name string) (phase, action)
}

// id identifies a resource.
type id struct{ noun, name string }

func (i id) String() string { return i.noun + " " + i.name }

// reference says that a setting needs another resource.
type reference struct {
	setting string
	to      id
}

func referencesTo(noun, setting string, names ...string) (all []reference) {
	for _, name := range names {
		all = append(all, reference{setting, id{noun, name}})
	}
	return all
}

// graph has a key for each resource of a state, and lists the resource's references.
type graph map[id][]reference

// has reports whether a resource is in the graph or is built in.
func (g graph) has(i id) bool {
	_, found := g[i]
	return found || i.noun == aPolicy && isBuiltIn(i.name)
}

func (g graph) sortedIDs() []id {
	return slices.SortedFunc(maps.Keys(g), func(a, b id) int { return slices.Compare([]string{a.noun, a.name}, []string{b.noun, b.name}) })
}

func graphOf(s *state) graph {
	g := graph{}
	for _, sec := range sections {
		sec.addTo(g, s)
	}
	return g
}

// cluster is the present state, and the connection from which it was read.
type cluster struct {
	cl      *client.Client
	session *client.Session
	// printing selects the printed form, which has references to secrets, and omits the default groups.
	printing bool
	// partial reports that the old state has only the resources that one request needs. The printed form then has no
	// references to secrets.
	partial bool
	// direct holds the settings of a direct request, and is nil otherwise.
	direct *yaml.Node

	old         state
	jobs        []job.Job
	limits      map[throttle.Subject]limit // limits is empty if the state is partial.
	fileSystems map[string]bool
	// stored is set only while a range of buckets is being read.
	stored storedSettings

	mu    sync.Mutex // mu guards notes, because resources are read concurrently.
	notes []string
}

// note records something that the printed state lacks.
func (c *cluster) note(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

// openCluster returns a partial state that has the jobs, and no resources yet.
func openCluster(ctx context.Context, cl *client.Client, printing bool) (c *cluster, err error) {
	c = &cluster{
		cl: cl, session: cl.Session(client.SessionOptions{}), printing: printing, partial: true,
		limits: map[throttle.Subject]limit{}, fileSystems: map[string]bool{},
	}
	c.jobs, err = job.Store{Session: c.session}.List(ctx)
	return c, err
}

// limitOf returns the rate limit of an existing user, role or bucket.
func (c *cluster) limitOf(ctx context.Context, k throttle.Kind, name string) (limit, error) {
	subject := throttle.Subject{Kind: k, Name: name}
	if !c.partial || subject.Validate() != nil || !c.needs("limit") {
		return c.limits[subject], nil
	}
	l, err := throttle.Store{Session: c.session}.Get(ctx, subject)
	return limit{l.Requests, size(l.Bytes)}, err
}

// readCluster reads all resources.
func readCluster(ctx context.Context, cl *client.Client, printing bool) (*cluster, error) {
	c, err := openCluster(ctx, cl, printing)
	if err != nil {
		return nil, err
	}
	c.partial = false
	limits, err := throttle.Store{Session: c.session}.All(ctx)
	if err != nil {
		return nil, err
	}
	for _, l := range limits {
		c.limits[l.Subject] = limit{l.Requests, size(l.Bytes)}
	}
	for _, sec := range sections {
		if err := sec.load(ctx, c, selection{}); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Snapshot is the state of a cluster as a declaration.
type Snapshot struct {
	// Notes lists everything that the declaration lacks, or that another cluster would refuse.
	Notes []string
	root  *yaml.Node
}

// Export reads the state of a cluster. It needs an administrator's client.
func Export(ctx context.Context, cl *client.Client) (*Snapshot, error) {
	c, err := readCluster(ctx, cl, true)
	if err != nil {
		return nil, err
	}
	c.noteJobs()
	g := graphOf(&c.old)
	for from, references := range g {
		for _, r := range references {
			if !g.has(r.to) {
				c.note("%v refers to %v, which is not in the declaration", from, r.to)
			}
		}
	}
	return &Snapshot{sorted(c.notes), encode(reflect.ValueOf(c.old))}, nil
}

// YAML returns the text of the declaration.
func (s *Snapshot) YAML() (string, error) {
	var text bytes.Buffer
	e := yaml.NewEncoder(&text)
	e.SetIndent(2)
	if err := e.Encode(s.root); err != nil {
		return "", err
	}
	err := e.Close()
	return text.String(), err
}

// Value returns the declaration as maps and lists, for JSON.
func (s *Snapshot) Value() (v map[string]any, err error) {
	err = s.root.Decode(&v)
	return v, err
}
