package console

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fsexport"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/limit"
)

// site holds the parts of one console, for a [Server] or a [View]. Handlers never see the site: addPages gives
// each group of handlers only the parts that the group needs.
type site struct {
	client    *client.Client
	session   *client.Session
	files     *fsexport.Pool // files opens a file system only when a credential browses its export.
	meter     *Meter         // meter is nil in a view, and for a credential without the admin right.
	viewer    *viewer
	guard     *guard
	monitor   *monitor
	templates *templateSet
	ui        *renderer
	router    *router
}

// newSite returns a console that polls the cluster but does not listen.
func newSite(c *client.Client, v *viewer, g *guard) (*site, error) {
	v.peer = peer.Of(c)
	templates, err := parseTemplates(v, g)
	if err != nil {
		return nil, err
	}
	s := &site{client: c, session: c.Session(client.SessionOptions{}), viewer: v, guard: g, monitor: newMonitor(c, v), templates: templates}
	s.files = fsexport.NewPool(c, nil)
	if !v.personal && v.isAdmin() {
		s.meter = NewMeter(catalog.New(s.session, time.Now), limit.NewRates(time.Now, nil), accesslog.Config{Session: s.session, Log: slog.Default()}, nil)
	}
	s.wire()
	return s, nil
}

// wire builds the renderer and the router, and registers all routes. It does not use the cluster.
func (s *site) wire() {
	nav, fragments := new(navigation), map[string]fragmentFunc{}
	s.ui = &renderer{viewer: s.viewer, guard: s.guard, nav: nav, templates: s.templates, monitor: s.monitor}
	s.router = &router{viewer: s.viewer, guard: s.guard, nav: nav, ui: s.ui, mux: http.NewServeMux(), fragments: fragments}
	s.addPages()
	live := &liveHandlers{viewer: s.viewer, templates: s.templates, monitor: s.monitor, fragments: fragments}
	live.route(s.router)
	s.router.page("/", noSuchPage)
}

// addPages lists the sections in the order of the sidebar, each with its handlers.
func (s *site) addPages() {
	add, ui, viewer, client, session, monitor := s.router.addSection, s.ui, s.viewer, s.client, s.session, s.monitor
	exports := catalog.New(session, time.Now)
	exports.ReadExportsWith(s.files)
	policy := &policy{viewer: viewer, own: session, exports: exports, meter: s.meter}
	editor := &bucketEditor{ui: ui, viewer: viewer, policy: policy, client: client}

	add(bucketSection,
		&bucketListHandlers{ui: ui, viewer: viewer, policy: policy},
		&newBucketHandlers{ui: ui, viewer: viewer, policy: policy, editor: editor, client: client},
		&bucketSettingsHandlers{ui: ui, policy: policy, editor: editor, client: client},
		&lifecycleHandlers{ui: ui, viewer: viewer, policy: policy, editor: editor},
		&permissionHandlers{ui: ui, viewer: viewer, policy: policy, session: session},
		&quotaHandlers{ui: ui, policy: policy, client: client},
		&folderHandlers{ui: ui, policy: policy},
		&folderVersionHandlers{ui: ui, policy: policy},
		&objectHandlers{ui: ui, policy: policy},
		&objectChangeHandlers{ui: ui, viewer: viewer, policy: policy},
		&contentHandlers{policy: policy},
		&uploadHandlers{viewer: viewer, policy: policy},
	)
	add(fileSystemSection,
		&fileSystemHandlers{ui: ui, viewer: viewer, policy: policy, client: client, monitor: monitor},
		&newFileSystemHandlers{ui: ui, client: client},
	)
	add(jobSection,
		&jobHandlers{ui: ui, viewer: viewer, session: session, monitor: monitor},
		&jobSetupHandlers{ui: ui, client: client, session: session},
		&destinationHandlers{ui: ui, client: client, session: session},
	)
	users, roles, policies := account.Users{Session: session}, account.Roles{Session: session}, account.Policies{Session: session}
	providers := openid.Store{Session: session}
	add(userSection,
		&userHandlers{ui: ui, viewer: viewer, users: users, policies: policies},
		&userGroupHandlers{ui: ui, groups: account.UserGroups{Session: session}, policies: policies},
		&identityPolicyHandlers{ui: ui, policies: policies},
		&roleHandlers{ui: ui, roles: roles, policies: policies, providers: providers},
		&providerHandlers{ui: ui, providers: providers, users: users, roles: roles},
		&explainHandlers{ui: ui, session: session},
	)
	add(keySection, &keyHandlers{ui: ui, viewer: viewer, policies: policies})
	add(overviewSection, &overviewHandlers{ui: ui, viewer: viewer, monitor: monitor})
	add(nodeSection,
		&nodeHandlers{ui: ui, client: client, monitor: monitor},
		&layoutHandlers{ui: ui, client: client},
	)
	add(meshSection, &meshHandlers{ui: ui, viewer: viewer, client: client, monitor: monitor})
	add(transactionSection, &transactionHandlers{ui: ui, viewer: viewer, policy: policy, client: client, session: session, monitor: monitor})
}

// close ends the live updates and the polling, and closes the exported file systems.
func (s *site) close() {
	s.monitor.close()
	s.files.Close()
}
