package console

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/foci-store/foci"
)

// Limits on the work for a request.
const (
	maxFormBytes  = 1 << 20
	pageTimeout   = 20 * time.Second // pageTimeout limits the work for a page.
	actionTimeout = 2 * time.Minute  // actionTimeout limits the work for a form.
)

// router holds the console's routes and live fragments. It applies the limits and the CSRF check of each
// kind of route, and renders the errors of handlers. All routes are registered before the first request.
type router struct {
	viewer *viewer
	guard  *guard
	nav    *navigation
	ui     *renderer

	mux       *http.ServeMux
	fragments map[string]fragmentFunc
}

// handlers is a group of related pages and actions. Its fields are its dependencies and its own state.
type handlers interface {
	// route registers the group's handlers and live fragments, and starts its sources.
	route(rt *router)
}

// addSection appends a section to the navigation, and registers the section's handlers if the viewer belongs to
// its audience.
func (rt *router) addSection(s section, groups ...handlers) {
	rt.nav.sections = append(rt.nav.sections, s)
	switch {
	case s.audience.includes(rt.viewer):
		for _, g := range groups {
			g.route(rt)
		}
	case s.audience == operators:
		rt.withhold(s)
	}
}

// withhold replaces a section's pages with a notice that only administrators may see them. The start page redirects
// to the list of buckets instead.
func (rt *router) withhold(s section) {
	if s.Path == "/" {
		rt.page("/{$}", func(w http.ResponseWriter, r *http.Request) error { return rt.ui.redirect(w, r, "/buckets", "") })
		return
	}
	explain := rt.adminOnly("This page", nil)
	rt.page(s.Path, explain)
	if s.nested {
		rt.page(s.Path+"/", explain)
		rt.action(s.Path+"/", explain)
	}
}

// handler serves a request. If it returns an error, the router renders the error.
type handler func(http.ResponseWriter, *http.Request) error

// page registers a handler for GET requests. The handler must not change anything.
func (rt *router) page(path string, h handler) {
	rt.mux.HandleFunc("GET "+path, rt.limited(pageTimeout, func(w http.ResponseWriter, r *http.Request) error {
		r.Body = http.NoBody // Otherwise FormValue would store a multipart body of any size in temporary files.
		return h(w, r)
	}))
}

// action registers a handler for a form that is sent with POST. The handler runs only if the form
// has the CSRF token.
func (rt *router) action(path string, h handler) {
	rt.mux.HandleFunc("POST "+path, rt.limited(actionTimeout, func(w http.ResponseWriter, r *http.Request) error {
		if err := rt.readForm(w, r); err != nil {
			return err
		}
		return h(w, r)
	}))
}

// readForm parses the form of a POST request, and fails unless the form has the CSRF token.
func (rt *router) readForm(w http.ResponseWriter, r *http.Request) error {
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	if err := r.ParseForm(); err != nil {
		if _, large := errors.AsType[*http.MaxBytesError](err); large {
			return foci.Errorf(foci.TooLarge, "the form is larger than %s", formatSize(maxFormBytes))
		}
		return invalidf("the form cannot be read: %v", err)
	}
	if !rt.guard.hasCSRFToken(r, r.PostForm.Get(csrfField)) {
		return errCSRF
	}
	return nil
}

// limited limits the time of a handler, and renders its error as a page.
func (rt *router) limited(timeout time.Duration, h handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		r = r.WithContext(ctx)
		if err := h(w, r); err != nil {
			recordRefusal(r, err)
			rt.ui.renderError(w, r, err)
		}
	}
}

// stream registers a handler that transfers content of any size. The pattern includes the method.
// Methods other than GET and HEAD need the CSRF token in a header. An error is sent as plain text, or
// as a page if the browser is navigating. If the response has already begun, the connection is
// aborted, so that a partial download does not look complete.
func (rt *router) stream(pattern string, h handler) {
	rt.mux.HandleFunc(pattern, rt.streamed(func(w http.ResponseWriter, r *http.Request) error {
		if !IsSafe(r) && !rt.guard.hasCSRFToken(r, "") {
			return errCSRF
		}
		return h(w, r)
	}))
}

// download is like [router.stream] for a form that is sent with POST, and whose response is a file.
func (rt *router) download(path string, h handler) {
	rt.mux.HandleFunc("POST "+path, rt.streamed(func(w http.ResponseWriter, r *http.Request) error {
		if err := rt.readForm(w, r); err != nil {
			return err
		}
		return h(w, r)
	}))
}

// streamed applies the limits of a transfer to a handler, and reports its error as [router.stream] describes.
func (rt *router) streamed(h handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		sw := newStreamWriter(w)
		r.Body = &streamBody{ReadCloser: r.Body, control: sw.control}
		err := h(sw, r)
		if err == nil {
			sw.extend() // The end of the response has not been sent yet.
			return
		}
		recordRefusal(r, err)
		if sw.begun {
			panic(http.ErrAbortHandler)
		}
		clear(w.Header()) // The handler may have described the content that it failed to send.
		setSecurityHeaders(w.Header())
		if r.Header.Get("Sec-Fetch-Mode") == "navigate" {
			rt.ui.renderError(sw, r, err)
			return
		}
		http.Error(sw, rt.viewer.errorText(err), describe(err).Status)
	}
}

// fragment registers a live fragment, which is rendered with the template of the same name. The
// browser keeps the element whose data-live attribute has that name up to date.
func (rt *router) fragment(name string, data fragmentFunc) { rt.fragments[name] = data }

// adminOnly explains the missing right instead of calling h, if the credential is not an
// administrator's. The nodes enforce the right in any case.
func (rt *router) adminOnly(activity string, h handler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if rt.viewer.isAdmin() {
			return h(w, r)
		}
		recordRefusal(r, foci.Errorf(foci.Denied, "the request needs the admin right"))
		v := view{Title: "Administrator rights required", Nav: rt.nav.sectionOf(r), Template: "admin-only", Data: activity}
		if !IsSafe(r) {
			v.Status = http.StatusForbidden
		}
		return rt.ui.render(w, r, v)
	}
}

func noSuchPage(http.ResponseWriter, *http.Request) error {
	return foci.Errorf(foci.NotFound, "the console has no page at this address")
}

// invalidf returns an error for bad input.
func invalidf(format string, args ...any) error { return foci.Errorf(foci.Invalid, format, args...) }
