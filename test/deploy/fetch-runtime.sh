#!/bin/bash
# fetch-runtime.sh DIR unpacks Debian's containerd, runc, CNI plugins and BusyBox into DIR. Installing the packages would
# also start a system service. Set FOCI_RUNTIME=DIR for the tests with real kubelets.
set -euo pipefail
mkdir -p "${1:?usage: fetch-runtime.sh DIR}"
cd "$1"
[ ! -e complete ] || exit 0
apt-get -qq -o APT::Sandbox::User="$(id -un)" download containerd runc containernetworking-plugins busybox-static
for package in *.deb; do dpkg-deb -x "$package" .; done
rm ./*.deb
touch complete
