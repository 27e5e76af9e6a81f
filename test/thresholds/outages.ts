import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../support/machine.ts'
import type { Site } from './site.ts'

/** A daemon goes away in the middle of a stream. Each script calls `outage` when its stream has begun. */

export const FAULTS = ['SIGKILL', 'SIGTERM', 'SIGSTOP'] as const

export interface Outage {
  readonly name: string
  readonly path: OutagePath
  readonly ms: number
  readonly fault: (typeof FAULTS)[number]
}

/**
 * `started FILE [PID]` waits for the output of a background command, by default the last. `same FILE` checks that it
 * has each line once, however many attempts there were. `$gated` counts like `$count`, but
 * its first attempt waits for SIGUSR1 after one line, so that it cannot end before its slowest reader has started.
 */
const PRELUDE = `outage() { touch begun; until [ -e away ]; do sleep 0.05; done; }
  started() { until [ -s $1 ]; do kill -0 \${2:-$!} || test -s $1 || { echo "$1 is empty"; exit 1; }; sleep 0.05; done; }
  same() { cmp $1 <(seq $LINES_COUNT); }
  count="for line in \\$(seq $LINES_COUNT); do echo \\$line; sleep 1; done"
  gated="trap : USR1; echo 1; [ \\$ROOST_ATTEMPT -gt 1 ] || sleep 600
    for line in \\$(seq 2 $LINES_COUNT); do sleep 1; echo \\$line; done"`

const SCRIPTS = {
  attached: `n1 run $ON2 "$gated" >run & run=$!; started run
    n1 logs -f @last >logs & logs=$!; started logs
    id=$(sed -n 's/^job \\([0-9a-z]*\\) on .*$/\\1/ip' ../log)
    curl -sSfN --unix-socket "$SOCKET" "http://roost/v1/jobs/$id/logs?follow=true&stream=stdout" >api & api=$!
    started api; n1 job signal @last USR1; outage
    wait $run; same run; wait $logs; same logs; wait $api; same api`,
  elements: `n1 run $ON2 --label --array 1-2 "$count" >run & started run; outage; wait $!
    for element in 1 2; do sed -n "s/^\\[$element[^ ]* //p" run >one; same one; done`,
  tasks: `n1 slurm srun -N 2 -l sh -c "$count" >srun & srun=$!
    n1 run -n 2 --label "$count" >run & started run; started srun $srun; outage; wait $!
    for unit in 0 1; do sed -n "s/^\\[$unit] //p" run >one; same one; done
    # srun is never retried, so it may fail.
    if wait $srun; then for task in 0 1; do sed -n "s/^$task: //p" srun >one; same one; done; fi`,
  /** Input cannot resume. Its loss must fail the command, even if the job ignores it. */
  input: `n1 run $ON2 -i 'trap "exit 0" HUP; cat; true' < <(sh -c "$count") >run & started run; outage
    if wait $!; then same run; fi`,
  /** The submitter's own daemon goes away. The command may give up after 30 s, unless the daemon has long been back. */
  local: `n1 run $ON2 "$count" >run & started run; SECONDS=0; outage
    if wait $!; then same run; exit; fi
    grep -q 'cannot follow job' ../log; test $SECONDS -ge 30
    test -z "$(find . -name back ! -newermt '10 seconds ago')"`,
  /** The job ends long before its reader does. */
  backlog: `n1 run $ON2 --in generate 'sh generate; cat out/*; rm -r out' |
    { dd bs=1M count=2 iflag=fullblock; outage; cat; } | cmp - <(cat ../out/*)`,
  download: `n1 run $ON2 --in generate sh generate; mkdir got
    n1 get @last out --to got &
    until [ "$(find got -type f -size +2M)" ]; do kill -0 $!; done
    kill -STOP $!; outage; kill -CONT $!; wait $!; diff -rq ../out got/out`,
}

export type OutagePath = keyof typeof SCRIPTS

/** The second item is too large for a backup, so it must come from the worker. */
const DOWNLOADED_SIZES = [1_000, 101 * 1024 ** 2, 1_000]
/** How long a job that is meant to end during the outage runs. */
const BRIEF_S = 10

export function crossOutage(site: Site, { path, ms, fault }: Outage, seed: number): Promise<void> {
  const seconds = Math.ceil(ms / 1_000)
  const variables = `LINES_COUNT=${BRIEF_S + (seed % 2 ? 0 : seconds)} SOCKET=${site.socket}`
  return site.withItems(path === 'download' || path === 'backlog' ? DOWNLOADED_SIZES : [], seed, async () => {
    const running = site.sh(`${variables}\n${PRELUDE}\n${SCRIPTS[path]}`)
    let hasFailed = false
    running.catch(() => (hasFailed = true))
    await until('the stream has begun', () => hasFailed || existsSync(join(site.folder, 'begun')), Infinity)
    if (!hasFailed)
      await site.without(path === 'local' ? 1 : 2, fault, () => {
        writeFileSync(join(site.folder, 'away'), '')
        return sleep(ms)
      })
    writeFileSync(join(site.folder, 'back'), '')
    await running
  })
}
