package command

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/otlp"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/server/contexts"
	"github.com/foci-store/foci/internal/server/settings"
)

// Remote holds the connection flags of a client command, and the state derived from them.
type Remote struct {
	app *App // app is set by Add.

	remotes    []string
	context    string
	tables     string
	cluster    string
	sniff      bool
	credential string
	Ack        levelFlag
	read       levelFlag
	Timeout    time.Duration
	stall      time.Duration
	resends    int
	forward    string
	ask        string
	Encrypt    EncryptFlag
	traced     bool
	trace      foci.TraceID // trace is set when the command starts, if the traced field or the span field is set.
	span       *otlp.Call   // span is this command's span in its caller's trace, or nil.

	BypassGovernance     bool            // BypassGovernance lets the session override governance retention.
	TimeoutPerOperation  bool            // TimeoutPerOperation makes --timeout apply to each operation instead of the command.
	TimeoutGiven         bool            // TimeoutGiven reports whether --timeout was given.
	timeoutCoversCommand bool            // timeoutCoversCommand reports whether --timeout limits the whole command.
	signalCtx            context.Context // signalCtx is the command's context without the --timeout deadline.

	UsedContext       contexts.Context // UsedContext is the context that supplied the nodes. Its name is empty if none did.
	usesDefaultRemote bool             // usesDefaultRemote reports whether defaultRemote is used because no node was specified.
	contextsErr       error            // contextsErr is the error from reading the contexts file. It is not fatal if --remote names the nodes.
}

// The defaults of --stall and --resends match the client's defaults.
const (
	defaultStall   = 2 * time.Second
	defaultResends = 5
)

// askModes maps the values of --ask to modes. The empty string is for commands without that flag.
var askModes = map[string]client.AskMode{"": 0, "nearest": client.AskNearest, "all": client.AskAll}

// DefaultTimeout is a session's deadline for one operation.
const DefaultTimeout = 30 * time.Second

// Add defines the connection flags on c, and wraps c.RunE to enforce --timeout. Set RunE before
// calling Add.
func (r *Remote) Add(a *App, c *cobra.Command) {
	r.app, c.RunE = a, r.withCommandTimeout(a, c.RunE)
	f := c.Flags()
	f.StringArrayVarP(&r.remotes, "remote", "R", nil, "node to contact, as host:port or srv:name; repeatable (default: $FOCI_REMOTE, or the context's nodes)")
	f.StringVar(&r.context, "context", "", "context to use, as listed by foci context ls (default: $FOCI_CONTEXT, or the selected context)")
	_ = c.RegisterFlagCompletionFunc("context", func(c *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
		return r.app.CompleteContexts(c, nil, begun)
	}) // Registration fails only for an unknown flag.
	f.StringVar(&r.tables, "tables", "", "route tables in order of preference: 2,0 fails over from table 2 to table 0, and 0+1,2 spreads large transfers over 0 and 1 (default: the context's tables, or the tables in which the contacted nodes respond, in their order)")
	f.StringVar(&r.cluster, "cluster", "", "expected cluster name; nodes of other clusters reject the connection (default: $FOCI_CLUSTER, or the context's cluster)")
	f.StringVar(&r.credential, "credential", "", "credential file of this client, from foci init or foci client-credential (default: $FOCI_CREDENTIAL, or the context's credential)")
	f.BoolVar(&r.sniff, "sniff", true, "discover and connect to all nodes; with --sniff=false, connect only to the --remote nodes, which relay to the others")
	timeout := "time limit for the whole command, including reading its input; the default applies to each operation instead"
	if r.TimeoutPerOperation {
		timeout = "time limit for each operation"
	}
	DurationVar(f, &r.Timeout, "timeout", DefaultTimeout, timeout)
	DurationVar(f, &r.stall, "stall", defaultStall, "time to wait for a response before resending a request; the wait doubles with each resend, up to 8 times this value")
	f.IntVar(&r.resends, "resends", defaultResends, "number of times to resend a request that gets no response; 0 disables resends")
	f.StringVar(&r.forward, "forward", "", "upload content to only one replica, which forwards it to the others: always, never or auto; auto forwards only large content, and not over loopback (default: $FOCI_FORWARD, or auto)")
	_ = c.RegisterFlagCompletionFunc("forward", cobra.FixedCompletions([]string{"auto", "always", "never"}, cobra.ShellCompDirectiveNoFileComp))
}

// withCommandTimeout wraps a command's RunE. An explicit --timeout limits the whole command,
// including reading its input. The default timeout limits only each operation, so that slow input,
// as in tar c . | foci put, does not fail the command.
func (r *Remote) withCommandTimeout(a *App, run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		r.signalCtx = c.Context()
		r.TimeoutGiven = c.Flags().Changed("timeout")
		if r.TimeoutPerOperation || !r.TimeoutGiven || r.Timeout <= 0 {
			return run(c, args)
		}
		ctx, cancel := context.WithTimeoutCause(r.signalCtx, r.Timeout, errTimeout)
		defer cancel()
		r.timeoutCoversCommand = true
		c.SetContext(ctx)
		defer a.abandonAfter(ctx, r.timeoutGrace)()
		return run(c, args)
	}
}

// operationTimeout returns the client's timeout. Without --timeout it returns zero, which selects
// the client's default. That default never aborts an upload that is making progress.
func (r *Remote) operationTimeout() time.Duration {
	if !r.TimeoutGiven && r.Timeout == DefaultTimeout {
		return 0
	}
	return r.Timeout
}

// timeoutGrace returns how long a command may continue after its --timeout.
func (r *Remote) timeoutGrace() time.Duration {
	if r.traced || r.span != nil {
		return traceWait + ExitGrace
	}
	return ExitGrace
}

// AddLevels adds the flags of commands that read or write objects.
func (r *Remote) AddLevels(c *cobra.Command, writes bool) {
	if writes {
		c.Flags().Var(&r.Ack, "ack", "how many groups must store a write before it succeeds: one, quorum or all")
	}
	c.Flags().Var(&r.read, "read", "how many groups must respond before a read returns: one, quorum or all")
	c.Flags().StringVar(&r.ask, "ask", "nearest", "which groups to contact first: \"nearest\" contacts as few as needed and adds one if a group is slow or fails; \"all\" contacts every group at once")
	c.Flags().BoolVar(&r.traced, "trace", false, "print every step of the operation on all nodes")
	if c.ValidArgsFunction == nil && len(c.ValidArgs) == 0 {
		c.ValidArgsFunction = r.CompleteKeys
	}
	c.PreRun = func(c *cobra.Command, _ []string) {
		if r.span = callersSpan(c.CommandPath()); r.span != nil {
			r.trace = r.span.Parent.ID()
		} else if r.traced {
			r.trace = foci.TraceID(rand.Uint64()).Note()
		}
		if r.trace != 0 {
			c.SetContext(client.WithTrace(c.Context(), r.trace))
		}
	}
}

// levelFlag is a foci.Level as a flag.
type levelFlag struct{ foci.Level }

// Set parses a consistency level: one, quorum or all.
func (l *levelFlag) Set(s string) error { return l.UnmarshalText([]byte(s)) }

// Type names the flag's value in help texts.
func (l *levelFlag) Type() string { return "level" }

// Config returns the configuration from the flags and the environment.
func (r *Remote) Config() (client.Config, error) {
	if _, ok := askModes[r.ask]; !ok {
		return client.Config{}, Usagef("--ask %.80q: want nearest or all", r.ask)
	}
	if r.Timeout <= 0 {
		return client.Config{}, Usagef("--timeout %v: want more than 0", r.Timeout)
	}
	if r.stall < settings.MinStall || r.stall > settings.MaxStall {
		return client.Config{}, Usagef("--stall %v: want %v to %v", r.stall, settings.MinStall, settings.MaxStall)
	}
	if r.resends < 0 || r.resends > settings.MaxResends {
		return client.Config{}, Usagef("--resends %d: want 0 to %d", r.resends, settings.MaxResends)
	}
	resends := r.resends
	if resends == 0 {
		resends = -1 // In client.Config, 0 selects the default and -1 disables resends.
	}
	forward, err := r.forwarding()
	if err != nil {
		return client.Config{}, err
	}
	t, err := r.target()
	if err != nil {
		return client.Config{}, err
	}
	tables, err := ParseTables(t.Tables)
	if err != nil {
		return client.Config{}, err
	}
	return client.Config{
		Remotes: append(t.Remotes, t.Members...), Tables: tables, Cluster: t.Cluster, Credential: t.Credential,
		Timeout: r.operationTimeout(), Stall: r.stall, Resends: resends, Stay: !r.sniff, Forward: forward,
		Network: r.app.Network,
	}, nil
}

// forwarding returns the mode that --forward selects, or else $FOCI_FORWARD.
func (r *Remote) forwarding() (mode foci.Forwarding, err error) {
	source, text := "--forward", r.forward
	if text == "" {
		source, text = "FOCI_FORWARD", r.app.Host().Getenv("FOCI_FORWARD")
	}
	if text != "" && mode.UnmarshalText([]byte(text)) != nil {
		return mode, Usagef("%s %.80q: want auto, always or never", source, text)
	}
	return mode, nil
}

// ParseTables parses the value of --tables.
func ParseTables(s string) (foci.Tables, error) {
	tables, err := foci.ParseTables(s)
	if err != nil {
		return nil, Usagef("--%w", err)
	}
	return tables, nil
}

// Dial connects to the cluster.
func (r *Remote) Dial(ctx context.Context) (*client.Client, error) {
	cfg, err := r.Config()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	c, err := client.Dial(ctx, cfg)
	switch {
	case r.usesDefaultRemote && foci.KindOf(err) == foci.Unreachable:
		return nil, &foci.Error{Kind: foci.Unreachable, Msg: "no cluster is selected, and no node responds at " + defaultRemote, Fix: "run foci up to start a local cluster, or foci context to select another", Err: foci.Cause(err)}
	case err != nil && r.UsedContext.Name != "":
		return nil, fmt.Errorf("context %s: %w", r.UsedContext.Name, err)
	case err != nil && r.contextsErr != nil:
		return nil, fmt.Errorf("%w\nthe saved contexts were not used, because they cannot be read: %w", err, r.contextsErr)
	}
	if err == nil {
		r.saveMembers(c)
		r.app.learnNodeNames(c)
	}
	return c, err
}

// Session runs do with a session on the cluster.
func (r *Remote) Session(ctx context.Context, a *App, do func(*client.Session) error) error {
	c, err := r.Dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = CloseClient(ctx, c) }()
	if r.Ack.Level == foci.One {
		a.Message("--ack one: this write can be lost if a single disk fails, and reads may miss it for a while")
	}
	if r.read.Level == foci.One {
		a.Message("--read one: the result may be stale")
	}
	err = do(c.Session(client.SessionOptions{Ack: r.Ack.Level, Read: r.read.Level, Ask: askModes[r.ask], Encryption: r.Encrypt.Encryption, BypassGovernance: r.BypassGovernance}))
	if r.traced && r.signalCtx.Err() == nil {
		a.showTrace(r.signalCtx, c, r.trace)
	}
	if r.span != nil && r.signalCtx.Err() == nil {
		r.sendSpan(a, c, err)
	}
	return err
}

// ParseName parses a bucket/key argument, with or without the foci:// prefix.
func ParseName(s string) (foci.Name, error) {
	n, err := foci.ParseName(WithoutScheme(s))
	return n, Usage(err)
}

// WithoutScheme removes the foci:// prefix from s, if s has it.
func WithoutScheme(s string) string {
	rest, _ := transfer.CutScheme(s)
	return rest
}

// WithClient connects to the cluster, calls do, and disconnects.
func (r *Remote) WithClient(ctx context.Context, do func(context.Context, *client.Client) error) error {
	cl, err := r.Dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = CloseClient(ctx, cl) }()
	return do(ctx, cl)
}
