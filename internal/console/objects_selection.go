package console

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// selection holds the entries of one folder that the user has selected.
type selection struct {
	bucket  string
	prefix  string // prefix is the folder whose page has the selection.
	entries []selected
}

// selected is an object, or a folder with everything below it.
type selected struct {
	key    string
	folder bool
}

// parseSelection reads the form fields key and folder. Their values are escaped, because browsers rewrite the line breaks in
// a field. A folder may be the page's own folder.
func parseSelection(r *http.Request) (*selection, error) {
	q, err := parseFolderQuery(r)
	if err != nil {
		return nil, err
	}
	s := &selection{bucket: q.Bucket, prefix: q.Prefix}
	for _, field := range []string{"folder", "key"} {
		for _, value := range r.PostForm[field] {
			key, err := url.QueryUnescape(value)
			if err != nil {
				return nil, invalidf("the selection is malformed: %v", err)
			}
			if err := s.add(selected{key: key, folder: field == "folder"}); err != nil {
				return nil, err
			}
		}
	}
	if len(s.entries) == 0 {
		return nil, invalidf("nothing is selected; select at least one object or folder")
	}
	return s, nil
}

// add adds an entry, unless the selection already covers it.
func (s *selection) add(e selected) error {
	if err := foci.ValidateKey(e.key); err != nil {
		return err
	}
	if !strings.HasPrefix(e.key, s.prefix) || e.folder && !strings.HasSuffix(e.key, "/") {
		return invalidf("%.80q is not an entry of the folder %.80q", e.key, s.prefix)
	}
	if slices.ContainsFunc(s.entries, func(old selected) bool { return old.covers(e) }) {
		return nil
	}
	s.entries = append(slices.DeleteFunc(s.entries, e.covers), e)
	if len(s.entries) > folderPageSize {
		return invalidf("select at most %d objects and folders", folderPageSize)
	}
	return nil
}

func (e selected) covers(other selected) bool {
	return e == other || e.folder && strings.HasPrefix(other.key, e.key)
}

func (s *selection) ref(key string) objectRef {
	return objectRef{Name: foci.Name{Bucket: s.bucket, Key: key}}
}

// FormValue returns the value of the entry's checkbox.
func (e folderEntry) FormValue() string { return url.QueryEscape(e.Key) }

// walk calls visit for each object below o.Prefix, in the order of the keys. It authorizes each page of the listing. If
// the viewer may list only with a delimiter, walk lists one folder after the other. It fails rather than omit an
// object.
func (p *policy) walk(ctx context.Context, bucket string, o client.ListOptions, visit func(*client.Item) error) error {
	o.Limit, o.Delimiter, o.After = folderPageSize, "", ""
	if foci.KindOf(p.check(ctx, listing("ListObjectsV2", bucket, o.Prefix, ""))) == foci.Denied {
		o.Delimiter = "/"
	}
	for {
		s, err := p.grant(ctx, listing("ListObjectsV2", bucket, o.Prefix, o.Delimiter))
		if err != nil {
			return foci.Errorf(foci.KindOf(err), "cannot list the folder %q: %w", o.Prefix, err)
		}
		page, err := p.listPage(ctx, s, bucket, o)
		if err != nil {
			return err
		}
		for i := range page.Items {
			switch item := &page.Items[i]; {
			case item.Prefix:
				err = p.walk(ctx, bucket, client.ListOptions{Prefix: item.Key, Meta: o.Meta}, visit)
			case !item.Removed:
				err = visit(item)
			}
			if err != nil {
				return err
			}
		}
		if page.Next == "" {
			return nil
		}
		o.After = page.Next
	}
}
