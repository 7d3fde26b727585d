#!/bin/bash
# fetch-glewlwyd.sh DIR unpacks Debian's OpenID provider glewlwyd into DIR, with the libraries that this machine lacks.
# Installing the package would also create a database and start a system service. Set GLEWLWYD_ROOT=DIR for the tests.
set -euo pipefail
mkdir -p "${1:?usage: fetch-glewlwyd.sh DIR}"
cd "$1"
[ ! -e complete ] || exit 0
missing=$(apt-get -s install --no-install-recommends glewlwyd dbconfig-no-thanks | awk '$1 == "Inst" && $2 ~ /^lib/ { print $2 }')
# The login page refers to the last four packages by relative links, so they are needed even if they are installed.
# shellcheck disable=SC2086
apt-get -qq -o APT::Sandbox::User="$(id -un)" download $missing glewlwyd glewlwyd-common \
  libjs-jquery libjs-bootstrap4 libjs-popper.js fonts-fork-awesome
for package in *.deb; do dpkg-deb -x "$package" .; done
rm ./*.deb
touch complete
