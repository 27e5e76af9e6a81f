#!/bin/sh
# Fits a line to data/NAME.csv and writes results/NAME.txt.
set -eu
mkdir -p results
awk -F, -f least-squares.awk "$1" >"results/$(basename "$1" .csv).txt"
