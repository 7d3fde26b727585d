package console

import (
	"archive/zip"
	"cmp"
	"compress/flate"
	"context"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// A ZIP file ends with a directory of its entries, which the writer keeps in memory. These limits bound that memory.
const (
	maxArchiveEntries  = 50_000
	maxArchiveKeyBytes = 4 << 20
)

var errArchiveTooLarge = foci.Errorf(foci.TooLarge, "a ZIP file holds at most %s objects, whose keys may have %s in total; select less, or use an S3 client",
	formatCount(maxArchiveEntries), formatSize(maxArchiveKeyBytes))

// downloadFolder sends a folder as a ZIP file.
func (h *contentHandlers) downloadFolder(w http.ResponseWriter, r *http.Request) error {
	q, err := parseFolderQuery(r)
	if err != nil {
		return err
	}
	return h.sendArchive(w, r, &selection{bucket: q.Bucket, prefix: q.Prefix, entries: []selected{{key: q.Prefix, folder: true}}})
}

// downloadSelection sends the selected objects and folders as a ZIP file.
func (h *contentHandlers) downloadSelection(w http.ResponseWriter, r *http.Request) error {
	sel, err := parseSelection(r)
	if err != nil {
		return err
	}
	return h.sendArchive(w, r, sel)
}

// sendArchive sends all objects of a selection, or fails. It first lists and authorizes the objects, so that a page can
// explain most failures. After a later failure, the router breaks the connection, and the ZIP file lacks its central
// directory.
//
// The ZIP file is charged to the rate limits as one transfer, so that a limit cannot abort it halfway. The access log
// gets a line for each object, or one line for the folder if the file is refused.
func (h *contentHandlers) sendArchive(w http.ResponseWriter, r *http.Request, sel *selection) error {
	plan := &archivePlan{policy: h.policy, selection: sel}
	t := h.policy.beginTransfer(r, "GetObject", sel.ref(sel.prefix))
	paced, err := plan.admit(r.Context(), t, w)
	if err != nil {
		t.end(err)
		return err
	}
	defer t.pass.Done(http.StatusOK)
	nameEntries(plan.entries, sel.prefix)
	w.Header().Set("Content-Type", "application/zip")
	w.Header().Set("Content-Security-Policy", storedContentPolicy)
	name := downloadName(cmp.Or(sel.prefix, sel.bucket)) + ".zip"
	w.Header().Set("Content-Disposition", attachment(name))
	if r.Method == http.MethodHead {
		return nil
	}
	archive := zip.NewWriter(paced)
	// Use Deflate without compression. Compressing would cost the node CPU time, and some ZIP readers refuse streamed
	// entries that use the method Store.
	framer, err := flate.NewWriter(nil, flate.NoCompression)
	if err != nil {
		return err
	}
	archive.RegisterCompressor(zip.Deflate, func(out io.Writer) (io.WriteCloser, error) {
		framer.Reset(out)
		return framer, nil
	})
	buffer := make([]byte, 64<<10)
	for i := range plan.entries {
		e := &plan.entries[i]
		if i > 0 && !e.directory {
			if err := t.pass.Next(); err != nil {
				return err
			}
		}
		if err := h.addEntry(r, archive, sel.ref(e.key), e, buffer); err != nil {
			return notArchived(sel.ref(e.key), err)
		}
	}
	return archive.Close()
}

func notArchived(ref objectRef, err error) error {
	return foci.Errorf(foci.KindOf(err), "the ZIP file would lack %s: %w", ref.label(), err)
}

func (h *contentHandlers) addEntry(r *http.Request, archive *zip.Writer, ref objectRef, e *archiveEntry, buffer []byte) (err error) {
	header := &zip.FileHeader{Name: e.name, Method: zip.Deflate, Modified: time.Now()}
	if e.directory {
		_, err := archive.CreateHeader(header)
		return err
	}
	ctx, t := r.Context(), h.policy.beginTransfer(r, "GetObject", ref)
	defer func() { t.end(err) }()
	obj, err := h.policy.open(ctx, ref, peer.Options{})
	if err != nil {
		return err
	}
	defer obj.Close()
	info := obj.Info()
	t.result.Size = info.Size
	header.Modified = objmeta.Of(&info).Modified(&info)
	if !strings.HasSuffix(e.key, e.name) {
		header.Comment = e.key
	}
	header.SetMode(0o644)
	out, err := archive.CreateHeader(header)
	if err != nil || info.Size == 0 {
		return err
	}
	body := obj.Range(0, info.Size)
	defer body.Close()
	t.result.Sent, err = io.CopyBuffer(out, h.policy.whileAllowed(ctx, ref.queryOn("GetObject", info), body), buffer)
	return err
}

// archiveEntry is an entry of a ZIP file.
type archiveEntry struct {
	key       string
	directory bool   // directory reports that the object is empty, and only marks a folder.
	name      string // name is set by nameEntries.
}

// archivePlan collects the entries of a ZIP file.
type archivePlan struct {
	policy    *policy
	selection *selection

	entries  []archiveEntry
	keyBytes int
}

// admit collects the entries and charges the transfer to the rate limits. It returns a writer that throttles the ZIP
// file.
func (p *archivePlan) admit(ctx context.Context, t *transfer, w io.Writer) (io.Writer, error) {
	if err := p.collect(ctx); err != nil {
		return nil, err
	}
	if err := t.admit(); err != nil {
		return nil, err
	}
	if err := t.reserve(-1); err != nil {
		return nil, err
	}
	paced, err := t.pass.Writer(w, -1, t.ticket)
	return paced, explainLimit(err)
}

func (p *archivePlan) collect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, actionTimeout)
	defer cancel()
	for _, e := range p.selection.entries {
		var err error
		if e.folder {
			err = p.policy.walk(ctx, p.selection.bucket, client.ListOptions{Prefix: e.key, Meta: true}, func(item *client.Item) error { return p.add(ctx, item) })
		} else {
			err = p.addSelected(ctx, p.selection.ref(e.key))
		}
		if err != nil {
			return err
		}
	}
	if len(p.entries) == 0 {
		return foci.Errorf(foci.NotFound, "there are no objects to download")
	}
	return nil
}

func (p *archivePlan) addSelected(ctx context.Context, ref objectRef) error {
	_, v, err := p.policy.statVersion(ctx, ref)
	if err == nil && v.DeleteMarker {
		err = foci.Errorf(foci.NotFound, "the object was deleted")
	}
	if err != nil {
		return notArchived(ref, err)
	}
	return p.add(ctx, &client.Item{Key: ref.Key, Size: v.Size, Meta: v.Meta})
}

func (p *archivePlan) add(ctx context.Context, item *client.Item) error {
	e := archiveEntry{key: strings.Clone(item.Key), directory: item.Size == 0 && strings.HasSuffix(item.Key, "/")}
	if e.directory && e.key == p.selection.prefix {
		return nil
	}
	ref := p.selection.ref(e.key)
	q := ref.query("GetObject")
	q.Object = objmeta.Decode(item.Meta)
	if !e.directory { // A directory entry needs no check, because it reveals no more than the listing.
		if err := p.policy.check(ctx, q); err != nil {
			return notArchived(ref, err)
		}
	}
	if q.Object.Customer != nil {
		return notArchived(ref, invalidf("the object is encrypted with a customer's key (SSE-C); leave it out of the selection"))
	}
	p.entries, p.keyBytes = append(p.entries, e), p.keyBytes+len(e.key)
	if len(p.entries) > maxArchiveEntries || p.keyBytes > maxArchiveKeyBytes {
		return errArchiveTooLarge
	}
	return nil
}
