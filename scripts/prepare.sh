#!/bin/sh
# npm's `prepare` step: builds dist/ after `npm ci`, before `npm pack` and during an install from a git URL.
set -e
tsc -b --noCheck
node scripts/bundle.ts
