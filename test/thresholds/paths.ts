import assert from 'node:assert/strict'
import { throughS3 } from './s3.ts'
import type { Site } from './site.ts'

/** The ways in which users move data. None knows a threshold: each sends any items, and compares what arrives. */

interface Path {
  /** Estimates of the CPU time of a case, and of each item in it. */
  readonly seconds?: number
  readonly itemSeconds?: number
  run(site: Site, count: number): Promise<void>
}

const script =
  (text: string): Path['run'] =>
  (site, count) =>
    site.sh(`COUNT=${count}\n${text}`)

const SAME_SUMS = `'LC_ALL=C; cksum out/*' | diff - <(cd ..; cksum out/*)`

const paths = {
  script: {
    run: script(`for item in ../out/*; do
        { printf '#!/bin/sh\\ncksum <<END\\n'; base64 $item; } >job.sh
        truncate -s "<$(($(stat -c %s $item) + 22))" job.sh; printf '\\nEND\\n' >>job.sh
        n1 submit --wait $ON2 job.sh; n1 logs @last | diff - <(sh job.sh)
      done`),
  },
  jobs: { itemSeconds: 0.1, run: manyJobs },
  inputs: { run: script(`cp -r ../out .; n1 run $ON2 --in out ${SAME_SUMS}`) },
  stdin: { run: script(`cat ../out/* | n1 run $ON2 -i cat | cmp - <(cat ../out/*)`) },
  folder: {
    seconds: 2,
    run: script(`cp -r ../out .; n1 run $ON2 --here ${SAME_SUMS}
      echo edited | tee -a out/1 >>../out/1
      change='for item in out/*; do echo changed >>$item; done'
      n1 run $ON2 --here "$change"; (cd ..; sh -c "$change"); diff -rq ../out out`),
  },
  results: {
    run: script(`n1 run $ON2 --here sh generate; diff -rq ../out out
      n1 get @last --to ../again; diff -rq ../out ../again/out`),
  },
  declared: {
    run: script(`n1 run $ON2 --in generate --out 'out/*' sh generate; n1 get @last >/dev/null; diff -rq ../out out`),
  },
  chain: {
    seconds: 2,
    run: script(`printf '#!/bin/sh\\n#SBATCH -w n2\\nsh generate\\n' >first.sh
      printf '#!/bin/sh\\n#SBATCH -w n3\\ncksum out/* >sums\\n' >second.sh
      first=$(n1 slurm sbatch --parsable first.sh); n1 slurm sbatch --wait --dependency=afterok:$first second.sh
      diff <(sort sums) <(cd ..; cksum out/* | sort); diff -rq ../out out`),
  },
  backup: {
    seconds: 4,
    async run(site) {
      await site.sh(
        `echo '{ run: "sh generate; cat out/1", stage: { in: [generate] } }' >job.yaml; n1 submit --wait $ON2 job.yaml`,
      )
      await site.without(2, 'SIGKILL', () =>
        site.sh(`n1 get @last out >/dev/null; diff -rq ../out out; n1 logs @last | cmp - ../out/1`),
      )
    },
  },
  output: {
    run: script(`n1 run $ON2 --in generate 'sh generate; LC_ALL=C; cat out/*; cat out/1 >&2; rm -r out' 2>stderr | cmp - <(cat ../out/*)
      n1 logs @last 2>stderr | cmp - <(cat ../out/*); cmp stderr ../out/1`),
  },
  batch: {
    run: script(`printf '#!/bin/sh\\n#SBATCH -w n2 -o log\\nsh generate; LC_ALL=C; cat out/*\\n' >job.sh
      n1 slurm sbatch --wait job.sh; cat ../out/* | cmp - log; n1 logs @last | cmp - log`),
  },
  array: {
    itemSeconds: 0.02,
    run: script(`n1 run $ON2 --here --array 1-$COUNT 'sh generate $ROOST_ARRAY_INDEX; cksum out/$ROOST_ARRAY_INDEX' |
        sort | diff - <(cd ..; cksum out/* | sort)
      diff -rq ../out out`),
  },
  /** One element writes the items, in an array that is long enough to reuse its sandboxes. */
  element: {
    seconds: 3,
    run: script(`n1 run $ON2 --here --array 1-100 'test ! -e out && if [ $ROOST_ARRAY_INDEX = 80 ]; then sh generate; fi'
      diff -rq ../out out`),
  },
  volume: {
    seconds: 2,
    run: script(`n1 fs create $V --shared; n1 fs put -r ../out $V:/; n2 fs get -r $V:/out .; diff -rq ../out out
      echo edited >>../out/1; n1 fs sync ../out/ $V:/out; n3 fs sync $V:/out/ out; diff -rq ../out out`),
  },
  history: {
    seconds: 3,
    run: script(`n1 fs create $V --shared; n1 fs put -r ../out $V:/; n1 fs rm -r $V:/out; n1 fs undelete $V:/out
      n1 fs snap create $V before; n1 fs rm -r $V:/out; n1 fs snap restore $V before /out
      n2 fs get -r $V:/out .; diff -rq ../out out`),
  },
  staged: {
    seconds: 2,
    run: script(`n1 fs create $V; n1 run $ON2 --in generate --out 'out/*' --to $V:/job sh generate
      n1 run $ON3 --in $V:/job/out ${SAME_SUMS}`),
  },
  mount: {
    seconds: 3,
    run: script(`n1 fs create $V --shared; mkdir one two; trap 'n1 fs unmount one && n2 fs unmount two' EXIT
      n1 fs mount $V one; n2 fs mount $V two
      cp -r ../out one; echo edited | tee -a one/out/1 >>../out/1; diff -rq ../out two/out`),
  },
  s3: { itemSeconds: 0.015, run: throughS3 },
  /** A replica misses the writes, and is then needed for the majority. */
  replica: {
    seconds: 8,
    async run(site) {
      await site.sh('n1 fs create $V --shared')
      await site.without(3, 'SIGKILL', () => site.sh('n1 fs put -r ../out $V:/'))
      await site.sh('until n1 fs health $V --now; do n1 fs repair $V || true; sleep 1; done')
      await site.without(1, 'SIGTERM', () => site.sh('n3 fs get -r $V:/out .; diff -rq ../out out'))
    },
  },
} satisfies Record<string, Path>

export type DataPath = keyof typeof paths
export const DATA_PATHS: Readonly<Record<DataPath, Path>> = paths

/** Submits all jobs at once through the plain API, and finds each in the list with its own output. */
async function manyJobs({ machines: [submitter] }: Site, count: number): Promise<void> {
  const submit = async (_: unknown, at: number): Promise<string> =>
    (await submitter!.ask('/v1/jobs', { job: { run: `echo ${at}`, where: 'Name != "n1"' } })).id
  const ids = await Promise.all(Array.from({ length: count }, submit))
  for (const [at, id] of ids.entries())
    assert.equal(await submitter!.ask(`/v1/jobs/${id}/logs?follow=true&stream=stdout`), at)
  const { jobs } = await submitter!.ask(`/v1/jobs?all=true&limit=${count}`)
  assert.deepEqual(new Set(jobs.map(({ id }: { id: string }) => id)), new Set(ids))
}
