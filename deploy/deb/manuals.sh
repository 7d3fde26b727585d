#!/bin/sh
# manuals.sh DIR writes the man pages and shell completions into DIR, with the layout of /usr/share.
# GoReleaser runs this script in the repository's root.
set -eu
share=$1
mkdir -p "$share/man/man1" "$share/bash-completion/completions" "$share/zsh/vendor-completions" "$share/fish/vendor_completions.d"
foci=$share/foci
CGO_ENABLED=0 GOOS=$(go env GOHOSTOS) GOARCH=$(go env GOHOSTARCH) go build -trimpath -o "$foci" ./cmd/foci
"$foci" man "$share/man/man1"
gzip -9n "$share"/man/man1/*.1
"$foci" completion bash >"$share/bash-completion/completions/foci"
"$foci" completion zsh >"$share/zsh/vendor-completions/_foci"
"$foci" completion fish >"$share/fish/vendor_completions.d/foci.fish"
rm "$foci"
