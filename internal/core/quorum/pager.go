package quorum

import (
	"slices"

	"github.com/foci-store/foci"
)

// Pager reads a log of several pages consistently. It reads every page from the groups that
// served the first page, and finally reads the first page again. If the object was destroyed in
// one of those groups meanwhile, that group's log starts differently or is empty. Without this
// check, a reader could see a voided version but miss its void record.
type Pager struct {
	from    foci.Version
	firsts  []first // firsts describes how each group's log starts. It is nil until the first page is read.
	reading bool    // the first page is being read again
}

// Next returns the machine for the next page. cfg has the same meaning as in [NewLogMerge].
func (p *Pager) Next(cfg Config, id foci.ID) *LogMerge {
	if p.firsts != nil {
		cfg.Plan.Groups, cfg.Level = p.Groups(), foci.All
	}
	return NewLogMerge(cfg, id, p.from)
}

// Groups returns the groups that must serve the next page, or nil if any group may serve it.
func (p *Pager) Groups() (all []foci.Group) {
	for _, f := range p.firsts {
		all = append(all, f.group)
	}
	return all
}

// Add processes a page and returns its entries, unless they were already returned. The result named "more" reports
// whether another page must be read. Add fails with Gone if the object was destroyed while its log was being read.
func (p *Pager) Add(page *MergedPage) (entries []MergedEntry, more bool, err error) {
	switch {
	case p.reading:
		if !p.same(page.firsts) {
			err = foci.Errorf(foci.Gone, "the object was destroyed while its log was being read")
		}
		return nil, false, err
	case p.firsts == nil:
		p.firsts, more = page.firsts, page.More
	case !page.More:
		p.reading, p.from, more = true, foci.Version{}, true
	default:
		more = true
	}
	if page.More {
		p.from = page.Next
	}
	return page.Entries, more, nil
}

func (p *Pager) same(now []first) bool {
	return len(now) == len(p.firsts) && !slices.ContainsFunc(now, func(f first) bool { return !slices.Contains(p.firsts, f) })
}
