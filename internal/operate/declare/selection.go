package declare

import (
	"context"
	"iter"
	"slices"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/s3/accesslog"
)

// selection chooses resources of one kind. The zero value chooses all resources. A cluster can have thousands of policies,
// user groups, users and buckets, so only the selected resources of these kinds are read. A request reads no access keys
// unless it needs all of them. The other kinds are always read in full.
type selection struct {
	names []string // names lists the selected resources. An empty list sets no restriction.
	after string   // after selects only the names that sort after its value.
	limit int      // limit is the page size, or zero for no limit.
}

func (s selection) isFull(count int) bool { return s.limit > 0 && count >= s.limit }

// records yields the selected names of a kind that has one record for each resource. A name may be invalid, or may
// have no record.
func (s selection) records(ctx context.Context, c *cluster, prefix string) iter.Seq2[string, error] {
	if len(s.names) == 0 {
		return table.New[struct{}](c.session, reserved.Bucket, prefix).Keys(ctx, s.after)
	}
	return func(yield func(string, error) bool) {
		for _, name := range s.names {
			if !yield(name, nil) {
				return
			}
		}
	}
}

// readsAtOnce is the number of resources that [readRecords] reads concurrently.
const readsAtOnce = 16

// readRecords returns at least the selected resources of a kind that has one record for each resource. It skips a name
// if the check function refuses it, or if the get function fails with NotFound.
func readRecords[T any](
	ctx context.Context, c *cluster, s selection, prefix string, check func(name string) error, get func(name string) (T, error),
) (map[string]T, error) {
	all := map[string]T{}
	var names []string
	flush := func() error {
		values, errs := make([]T, len(names)), make([]error, len(names))
		var reads sync.WaitGroup
		for i, name := range names {
			reads.Go(func() { values[i], errs[i] = get(name) })
		}
		reads.Wait()
		for i, name := range names {
			if errs[i] == nil {
				all[name] = values[i]
			} else if foci.KindOf(errs[i]) != foci.NotFound {
				return errs[i]
			}
		}
		names = nil
		return nil
	}
	for name, err := range s.records(ctx, c, prefix) {
		if err != nil {
			return nil, err
		}
		if check(name) == nil {
			names = append(names, name)
		}
		if len(names) < readsAtOnce && !s.isFull(len(all)+len(names)) {
			continue
		}
		if err := flush(); err != nil || s.isFull(len(all)) {
			return all, err
		}
	}
	return all, flush()
}

// bucketPatterns returns the selection as patterns. It drops invalid names, which could contain a wildcard.
func (s selection) bucketPatterns() []string {
	if len(s.names) == 0 {
		return []string{"*"}
	}
	return slices.DeleteFunc(slices.Clone(s.names), func(name string) bool { return foci.ValidateBucket(name) != nil })
}

func isSelective(noun string) bool {
	return slices.Contains([]string{aPolicy, aUserGroup, aUser, anAccessKey, aBucket}, noun)
}

func sectionFor(noun string) section {
	return sections[slices.IndexFunc(sections, func(s section) bool {
		_, n, _ := s.describe()
		return n == noun
	})]
}

func (c *cluster) has(i id) bool { return lookUp(sectionFor(i.noun), &c.old, i.name).IsValid() }

// fetch loads the referenced resources that a partial state lacks. It skips resources that do not exist.
func (c *cluster) fetch(ctx context.Context, references []reference) error {
	missing := map[string][]string{}
	for _, r := range references {
		if isSelective(r.to.noun) && !c.has(r.to) {
			missing[r.to.noun] = append(missing[r.to.noun], r.to.name)
		}
	}
	for noun, names := range missing {
		if err := sectionFor(noun).load(ctx, c, selection{names: sorted(names)}); err != nil {
			return err
		}
	}
	return nil
}

// readAround reads a resource, and also all resources of the kinds that are always read in full.
func (c *cluster) readAround(ctx context.Context, target id) error {
	for _, s := range sections {
		if _, noun, _ := s.describe(); !isSelective(noun) {
			if err := s.load(ctx, c, selection{}); err != nil {
				return err
			}
		}
	}
	if err := c.fetch(ctx, []reference{{to: target}, {to: id{aPolicy, barrier}}}); err != nil || !c.has(id{aPolicy, barrier}) {
		return err
	}
	return c.loadAll(ctx, aUserGroup, aUser, anAccessKey) // The plan removes the barrier policy unless it is still attached.
}

func (c *cluster) loadAll(ctx context.Context, nouns ...string) error {
	for _, noun := range nouns {
		if err := sectionFor(noun).load(ctx, c, selection{}); err != nil {
			return err
		}
	}
	return nil
}

// readNeeded reads the resources that are needed to validate the target's settings.
func (c *cluster) readNeeded(ctx context.Context, target id, settings *yaml.Node) error {
	needed, err := sectionFor(target.noun).needs(&c.old, target.name, settings)
	if err != nil {
		return err
	}
	if name := child(child(settings, "export"), "file_system"); name != nil {
		needed = append(needed, reference{to: id{aBucket, name.Value}})
	}
	if err := c.fetch(ctx, needed); err != nil {
		return err
	}
	var attached []reference // The policies of a bucket's logging user decide whether the logs can be delivered.
	for _, r := range needed {
		if r.to.noun == aUser && target.noun == aBucket {
			attached = append(attached, users{}.references(r.to.name, c.old.Users[r.to.name])...)
		}
	}
	if err := c.fetch(ctx, attached); err != nil {
		return err
	}
	var inherited []reference // The policies of a user group decide whether joining it narrows or widens access.
	for name, g := range c.old.UserGroups {
		inherited = append(inherited, userGroups{}.references(name, g)...)
	}
	return c.fetch(ctx, inherited)
}

// readDependents reads the users, the user groups and the buckets that could refer to a resource.
func (c *cluster) readDependents(ctx context.Context, target id) error {
	var dependents []reference
	switch target.noun {
	case aPolicy:
		return c.loadAll(ctx, aUserGroup, aUser)
	case aUserGroup:
		return c.loadAll(ctx, aUser)
	case aDestination:
		for _, j := range c.jobs {
			if j.Kind == job.Notification && j.Destination == target.name {
				dependents = append(dependents, reference{to: id{aBucket, j.Bucket}})
			}
		}
	case aUser, aBucket:
		for name, err := range (selection{}).records(ctx, c, reserved.Logging) {
			if err != nil {
				return err
			}
			l, err := accesslog.Get(ctx, c.session, name)
			if err != nil {
				return err
			}
			if l != nil && (target == id{aUser, l.Owner} || target == id{aBucket, l.TargetBucket}) {
				dependents = append(dependents, reference{to: id{aBucket, name}})
			}
		}
	}
	return c.fetch(ctx, dependents)
}
