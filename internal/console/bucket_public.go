package console

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
)

// publicFolder describes a folder that a statement of the bucket's policy makes public, or could make public.
type publicFolder struct {
	folderQuery
	Public bool // Public reports that everybody may read the objects, through the statement of the folder or of a parent folder.
	// Action is the URL of the control that adds or removes the statement. It is empty if the viewer has no such control.
	Action string
	Listed bool   // Listed reports that the policy has a statement for this folder itself.
	Link   string // Link is the folder's address at the S3 gateway, or is empty.
}

// Label names the folder.
func (q folderQuery) Label() string { return q.ref().label() }

func (q folderQuery) ref() objectRef {
	return objectRef{Name: foci.Name{Bucket: q.Bucket, Key: q.Prefix}}
}

// publicFolders describes the folder with the given prefix, and all folders that a statement of the bucket's policy
// makes public. The result is empty if the viewer may not read the policy.
func (p *policy) publicFolders(r *http.Request, bucket, prefix string) (folder publicFolder, listed []publicFolder) {
	ctx, cancel := context.WithTimeout(r.Context(), detailTimeout)
	defer cancel()
	permissions := bucketPermissions(ctx, p.viewer, p.own, bucket)
	stored, err := permissions.PublicFolders(ctx)
	if err != nil {
		return folder, nil
	}
	all, mayChange := stored.All(), permissions.Check(ctx, "PutBucketPolicy") == nil
	describe := func(prefix string) publicFolder {
		f := publicFolder{folderQuery: folderQuery{Bucket: bucket, Prefix: prefix}, Listed: slices.Contains(all, prefix)}
		f.Public = !stored.Restricted && slices.ContainsFunc(all, func(outer string) bool { return strings.HasPrefix(prefix, outer) })
		switch {
		case mayChange && f.Listed:
			f.Action = f.urlOf("/buckets/unpublish")
		case mayChange && !f.Public:
			f.Action = f.urlOf("/buckets/publish")
		}
		if endpoint := s3Endpoint(r, p.viewer); endpoint != "" && f.Public {
			f.Link = strings.TrimSuffix(endpoint, "/") + (&url.URL{Path: "/" + bucket + "/" + prefix}).EscapedPath()
		}
		return f
	}
	for _, prefix := range all {
		listed = append(listed, describe(prefix))
	}
	return describe(prefix), listed
}

// markPublic marks the listed buckets that give some access to everybody. It reports whether it could check all buckets.
func (p *policy) markPublic(ctx context.Context, buckets []listedBucket) (complete bool) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	var eg errgroup.Group
	eg.SetLimit(bucketsAtOnce)
	for i := range buckets {
		if b := &buckets[i]; !b.FileSystem && !b.Creating {
			eg.Go(func() error {
				var access publicAccessPage
				var parts optionalParts
				access.read(ctx, bucketPermissions(ctx, p.viewer, p.own, b.Name), &parts)
				b.Public = access.Status() == "public"
				return parts.failure
			})
		}
	}
	return eg.Wait() == nil
}

// folderToPublish returns the folder that a form names, and the statements of its bucket.
func (h *permissionHandlers) folderToPublish(r *http.Request) (folderQuery, *bucketadmin.PublicFolders, error) {
	q, err := parseWholeFolder(r)
	if err != nil {
		return q, nil, err
	}
	p := bucketPermissions(r.Context(), h.viewer, h.session, q.Bucket)
	if err := p.Check(r.Context(), "PutBucketPolicy"); err != nil {
		return q, nil, err
	}
	folders, err := p.PublicFolders(r.Context())
	return q, folders, err
}

func (h *permissionHandlers) publish(w http.ResponseWriter, r *http.Request) error {
	q, folders, err := h.folderToPublish(r)
	if err == nil {
		err = folders.CheckAdd(q.Prefix)
	}
	if err != nil {
		return err
	}
	if h.session.Client().Bucket(q.Bucket).FileSystem {
		return invalidf("bucket %s holds a file system; export a directory with foci fs export, and make the export public", q.Bucket)
	}
	if ok, err := h.ui.confirmed(w, r, confirmation{
		Title: "Make " + q.Label() + " public?", Button: "Make public", Cancel: q.URL(),
		Text: "Anyone who can reach the S3 gateway can then download the objects in " + q.Label() + " without a key, including the objects that are added later.",
		Items: []string{
			"Visitors cannot list the objects, read old versions or change anything.",
			"This adds one statement to the bucket's policy. The other statements stay, and a Deny statement still applies.",
		},
	}); !ok {
		return err
	}
	if err := folders.Add(r.Context(), q.Prefix); err != nil {
		return err
	}
	return h.ui.redirect(w, r, q.URL(), "Made "+q.Label()+" public.")
}

// unpublish asks for confirmation, because the links that people have saved stop working.
func (h *permissionHandlers) unpublish(w http.ResponseWriter, r *http.Request) error {
	q, folders, err := h.folderToPublish(r)
	if err != nil {
		return err
	}
	c := confirmation{
		Title: "End the public access to " + q.Label() + "?", Button: "End public access", Cancel: q.URL(),
		Text: "This removes the statement for " + q.Label() + " from the bucket's policy. The other statements and the ACLs stay, with any access that they give.",
	}
	for _, other := range folders.All() {
		if other != q.Prefix && (strings.HasPrefix(other, q.Prefix) || strings.HasPrefix(q.Prefix, other)) {
			c.Items = append(c.Items, folderQuery{Bucket: q.Bucket, Prefix: other}.Label()+" has its own statement, and stays public.")
		}
	}
	if ok, err := h.ui.confirmed(w, r, c); !ok {
		return err
	}
	if err := folders.Remove(r.Context(), q.Prefix); err != nil {
		return err
	}
	return h.ui.redirect(w, r, q.URL(), "Removed the public statement for "+q.Label()+".")
}
