#!/bin/sh
# Reports six meter values, and tries the next node until one confirms.
# The bug: a request that timed out may still take effect. To fix it, add to the first curl:
#   -H "Idempotency-Key: roof-$epoch"
set -- $GRIDSEAL_NODES
for epoch in 1 2 3 4 5 6; do
    until curl -fs -o /dev/null "$1/api/balancing/addSettlement" \
        -d "meterId=roof&epoch=$epoch&consumption=500&label=grid"
    do
        echo "epoch $epoch: no confirmation from $1"
        set -- "$@" "$1"
        shift
    done
    curl -s -o /dev/null "$GRIDSEAL_SIM/sim/sleep" -d ms=500
done
