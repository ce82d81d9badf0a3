#!/usr/bin/env bash
# https.sh BINARY FIXTURE: has a build write FIXTURE/https.tar.gz, with an operator's `https.key` and its certificate. Needs faketime.
source "$(dirname "$0")/common.sh"
exec >/dev/null

# The certificate names the host on which the tests find their free ports. The node doesn't run here.
mkdir node
printf 'epoch_ms = 900000\ndevelopment = false\n[[node]]\nid = 1\napi = "https://127.0.0.1:23000"\npeer = "127.0.86.1:24000"\n' >node/cluster.toml
options >>node/cluster.toml
at node keys init --zone UTC

pack https.tar.gz -C node .
