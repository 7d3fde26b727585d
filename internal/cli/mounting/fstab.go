package mounting

import (
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/foci-store/foci"
)

// valueOptions maps each fstab option that has a value to the flag of foci mount. The option that selects a Foci
// context has a prefix, because mount(8) takes context= for an SELinux option, and does not pass it on.
var valueOptions = map[string]string{
	"foci_context": "context", "remote": "remote", "cluster": "cluster", "credential": "credential", "tables": "tables",
	"sniff": "sniff", "timeout": "timeout", "stall": "stall", "resends": "resends", "forward": "forward",
	"attr_timeout": "attr-timeout", "cache_size": "cache-size", "max_dirty": "max-dirty", "max_stale": "max-stale",
	"disk_cache": "disk-cache", "disk_cache_size": "disk-cache-size",
	"metrics": "metrics", "metrics_token": "metrics-token", "log": "log", "snapshot": "snapshot",
}

// satisfiedOptions need no action: mount(8) or systemd handles them, or they describe every Foci mount.
var satisfiedOptions = []string{
	"defaults", "auto", "noauto", "nofail", "_netdev", "user", "users", "nouser", "owner", "group", "comment",
	"async", "noatime", "nodiratime", "default_permissions",
}

// Request is what mount(8) asks of its helper.
type Request struct {
	Source  string // Source is NAME or NAME/PATH.
	Dir     string
	Flags   []string // Flags are the flags for foci mount.
	Fake    bool     // Fake asks to check the request without mounting.
	Skipped []string // Skipped lists the unknown options that mount -s allows the helper to skip.
}

// ParseMountHelper parses the arguments of mount.foci: NAME DIR [-sfnv] [-o OPTIONS] [-t TYPE].
//
// A mount has nosuid and nodev by default, because any client of the file system can write setuid programs and device
// nodes. mount(8) does not pass on the options suid and dev, because they are its own defaults. The options allow_suid
// and allow_dev take their place.
func ParseMountHelper(args []string) (r Request, err error) {
	f := helperFlags("mount.foci")
	f.BoolVarP(&r.Fake, "fake", "f", false, "")
	sloppy, lists := f.BoolP("sloppy", "s", false, ""), f.StringArrayP("options", "o", nil, "")
	if err := parseHelper(f, args, 2, "NAME DIR [-sfnv] [-o OPTIONS]"); err != nil {
		return r, err
	}
	if r.Source, err = sourceOf(f.Arg(0)); err != nil {
		return r, err
	}
	r.Dir = f.Arg(1)
	options, err := splitOptions(strings.Join(*lists, ","))
	if err != nil {
		return r, err
	}
	for _, option := range options {
		if err := r.add(option, *sloppy); err != nil {
			return r, err
		}
	}
	if slices.ContainsFunc(r.Flags, func(f string) bool { return strings.HasPrefix(f, "--snapshot=") }) {
		r.Flags = slices.DeleteFunc(r.Flags, func(f string) bool { return f == "--read-only=false" }) // mount(8) adds rw to every line that lacks ro.
		r.Flags = append(r.Flags, "--read-only")
	}
	if !slices.ContainsFunc(r.Flags, func(f string) bool { return strings.HasPrefix(f, "--context=") || strings.HasPrefix(f, "--remote=") }) {
		return r, &foci.Error{
			Kind: foci.Invalid, Msg: "the mount options name no cluster",
			Fix: "add foci_context=NAME, or remote=HOST:PORT and credential=FILE; mount does not pass on context=, which belongs to SELinux",
		}
	}
	return r, nil
}

// add translates one option.
func (r *Request) add(option string, sloppy bool) error {
	name, value, hasValue := strings.Cut(option, "=")
	switch flag := valueOptions[name]; {
	case flag != "" && value == "":
		return foci.Errorf(foci.Invalid, "the mount option %s needs a value, as in %[1]s=VALUE", name)
	case flag != "":
		r.Flags = append(r.Flags, "--"+flag+"="+value)
	case option == "ro":
		r.Flags = append(r.Flags, "--read-only")
	case option == "rw":
		r.Flags = append(r.Flags, "--read-only=false")
	case option == "write_back":
		r.Flags = append(r.Flags, "--write-back")
	case option == "sync_close":
		r.Flags = append(r.Flags, "--write-back=false")
	case option == "disk_cache_encrypted":
		r.Flags = append(r.Flags, "--disk-cache-encrypted")
	case option == "allow_other":
		r.Flags = append(r.Flags, "--allow-other")
	case option == "allow_suid", option == "allow_dev":
		r.Flags = append(r.Flags, "--options="+strings.TrimPrefix(option, "allow_"))
	case slices.Contains(KernelOptions, option):
		r.Flags = append(r.Flags, "--options="+option)
	case slices.Contains(satisfiedOptions, name) && (!hasValue || name == "user" || name == "comment"):
	case strings.HasPrefix(option, "x-"), strings.HasPrefix(option, "X-"): // These belong to other programs.
	case option == "remount":
		return &foci.Error{Kind: foci.Invalid, Msg: "the options of a running mount cannot be changed", Fix: "unmount it and mount it again"}
	case name == "context":
		return &foci.Error{Kind: foci.Invalid, Msg: "the mount option context= belongs to SELinux and is not supported", Fix: "select a Foci context with foci_context=NAME"}
	case sloppy:
		r.Skipped = append(r.Skipped, option)
	default:
		return &foci.Error{Kind: foci.Invalid, Msg: "the mount option " + foci.Clip(option) + " is not supported", Fix: "remove it; foci help fstab lists the options"}
	}
	return nil
}

// splitOptions splits a list at its commas. Double quotes protect commas, and are removed.
func splitOptions(list string) (options []string, err error) {
	var option []byte
	quoted := false
	for _, c := range []byte(list + ",") {
		switch {
		case c == '"':
			quoted = !quoted
		case c != ',' || quoted:
			option = append(option, c)
		case len(option) > 0:
			options, option = append(options, string(option)), option[:0]
		}
	}
	if quoted {
		return nil, foci.Errorf(foci.Invalid, "the mount options %.80q lack a closing quote", list)
	}
	return options, nil
}

// sourceOf returns the NAME or NAME/PATH in the first field of an fstab line. If the current directory has a
// file of that name, mount(8) passes the file's path instead: in /, "home" arrives as "/home".
func sourceOf(field string) (string, error) {
	source := strings.TrimPrefix(field, "foci://")
	if strings.HasPrefix(field, "/") {
		if source = relativeSuffix(field); source == "" {
			return "", &foci.Error{Kind: foci.Invalid, Msg: foci.Clip(field) + " is a path, not the name of a file system or bucket", Fix: "write the name as foci://NAME"}
		}
	}
	bucket, subdir, err := ParseSource(source)
	return path.Join(bucket, subdir), err
}

// relativeSuffix returns the shortest suffix of an absolute path that leads to the same file from the current
// directory, or "" if there is none.
func relativeSuffix(abs string) string {
	for i := strings.LastIndexByte(abs, '/'); i >= 0; i = strings.LastIndexByte(abs[:i], '/') {
		local, _ := filepath.Abs(abs[i+1:]) // After an error, the comparison fails.
		if resolved, _ := filepath.EvalSymlinks(local); resolved == abs {
			return abs[i+1:]
		}
	}
	return ""
}

// ParseUnmountHelper parses the arguments of umount.fuse.foci, DIR [-flnv] [-t TYPE], and returns the
// arguments for foci umount.
func ParseUnmountHelper(args []string) ([]string, error) {
	f := helperFlags("umount.fuse.foci")
	force, lazy := f.BoolP("force", "f", false, ""), f.BoolP("lazy", "l", false, "")
	if err := parseHelper(f, args, 1, "DIR [-flnv]"); err != nil {
		return nil, err
	}
	switch {
	case *force:
		return []string{"--force", "--", f.Arg(0)}, nil
	case *lazy:
		return []string{"--lazy", "--", f.Arg(0)}, nil
	}
	return []string{"--", f.Arg(0)}, nil
}

// helperFlags returns the flags that both helpers take and that need no action. The helpers never write
// /etc/mtab, and the type has already selected the helper.
func helperFlags(name string) *pflag.FlagSet {
	f := pflag.NewFlagSet(name, pflag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.BoolP("no-mtab", "n", false, "")
	f.BoolP("verbose", "v", false, "")
	f.StringP("types", "t", "", "")
	return f
}

func parseHelper(f *pflag.FlagSet, args []string, operands int, usage string) error {
	if err := f.Parse(args); err != nil || f.NArg() != operands {
		return &foci.Error{Kind: foci.Invalid, Msg: "the arguments are not supported", Err: err, Fix: "want " + f.Name() + " " + usage}
	}
	return nil
}
