import { pick, shuffle } from '../../overlay/index.ts'
import { Dealer } from './dealer.ts'
import { SOURCE_EDIT } from './project.ts'
import { generateScenario, SCENARIO_KINDS, type Scenario, type ScenarioKind } from './scenarios.ts'

export interface DayOptions {
  readonly seed: number
  /** How many tasks the day has. Each is run up to three times, with edits in between. */
  readonly tasksCount: number
  /** Adds outages of about a minute, results of up to 160 MiB, more runs, and a second scenario of each kind. */
  readonly isLong: boolean
}

export type Victim = 'worker' | 'bystander' | 'submitter'

/** What happens while a job is halfway. */
export type Incident =
  | { readonly type: 'look' | 'move' }
  | { readonly type: 'edit'; readonly command: string }
  | { readonly type: 'outage'; readonly of: Victim; readonly seconds: number }
  | { readonly type: 'restart'; readonly of: Victim }

interface Command {
  readonly command: string
  readonly subfolder?: string
  readonly flags?: readonly string[]
  readonly elementsCount?: number
  /** Runs the sweep on the grid with `$FAILS` set, and then repeats its failed elements without it. */
  readonly failsFirst?: boolean
  readonly midway?: readonly Incident[]
}

export interface Run extends Command {
  readonly type: 'run'
  readonly worker: number
  readonly isDetached: boolean
  /** How long the job has been midway when its incidents begin. */
  readonly settleMs: number
}

export type Step =
  | Run
  | Scenario
  /** Moves the clocks of some machines ahead. The submitter is machine 0. */
  | { readonly type: 'clock'; readonly machines: readonly number[]; readonly seconds: number }
  | { readonly type: 'edit'; readonly command: string }
  | { readonly type: 'move-project'; readonly to: string }

const MIB = 1024 ** 2
/** Signed requests tolerate clocks that differ by two minutes. */
const SKEW_S_MAX = 100

/** Shell code as people write it. Each `@` becomes a number. */
const IDIOMS = [
  'echo @ >>history.log; cat history.log; exit 3',
  'slow() { sleep 3; echo @; }; slow &> slow.log',
  '(sleep 9; echo @ >late.log) & echo started',
  'for i in 1 2 3; do echo @ >job-$i.log & done; wait; cat job-*.log',
  'yes @ | head -3; printf "no newline"; echo noise >&2; no-such-program',
  'cat >"notes/é \'@\' *.txt" <<END\n$(cat rate)\nEND\nls notes',
  'echo "echo @" >tool.sh; chmod +x tool.sh; ./tool.sh; ln -sf tool.sh tool; mkdir -p out/empty/@; ls out/empty',
  'sed -i "1s/.*/plan @/" notes/plan.txt; tar c notes | tar t | sort',
  'mv history.log history-@.log; touch history.log; ls *.log; kill -TERM $$',
  'rm -f notes/draft.txt; ln -sf /usr/bin/env system-link',
  'mkdir -p scratch; echo @ >scratch/last; exec >all.log 2>&1; pwd',
  'if [ -d shape.pt ]; then rm -r shape.pt; echo @ >shape.pt; else rm -f shape.pt; mkdir shape.pt; echo @ >shape.pt/a; fi',
]

const EDITS = [
  'echo @ >notes/draft.txt',
  'git add -A && git commit -q --allow-empty -m "Try @"',
  'touch src/main.c',
  'rm -f obj/main.o model.pt',
  '[ ! -e model.pt ] || mv model.pt best-@.pt',
  '[ ! -e train.log ] || echo "note @" >>train.log',
  '[ ! -e wal.db ] || sqlite3 wal.db "delete from runs where rowid % 2"',
]

const runOf = (command: string): Run => ({ type: 'run', command, worker: 0, isDetached: false, settleMs: 0 })

/** Every day ends with a sweep that needs a repair, and with jobs that move files, also to places that are not fetched. */
const EVENING: readonly Step[] = [
  {
    ...runOf('i=$ROOST_ARRAY_INDEX; if [ "$FAILS" = $i ]; then echo half | tee $i.a >$i.b; exit 1; fi; echo $i >$i.a'),
    elementsCount: 3,
    failsFirst: true,
  },
  runOf('echo first >first.pt; echo second >second.pt; make >/dev/null'),
  runOf('mv first.pt renamed.pt; make clean'),
  runOf('mv second.pt "$(mktemp)"; exit 1'),
  { type: 'edit', command: 'echo uncommitted >>notes/plan.txt' },
  runOf('git stash -q'),
  { type: 'edit', command: 'echo measured >data.csv' },
  runOf('mv data.csv .git/data; ln -s .git/data data.csv'),
]

/** Generates a working day. The same options give the same day. */
export function generateDay(options: DayOptions): Step[] {
  const day = new Day(options)
  return [...day.work(options.tasksCount), ...EVENING]
}

class Day {
  readonly #dealer: Dealer
  readonly #isLong: boolean
  #epoch = 0

  constructor({ seed, isLong }: DayOptions) {
    this.#dealer = new Dealer(seed)
    this.#isLong = isLong
  }

  work(tasksCount: number): Step[] {
    const tasks = Array.from({ length: tasksCount }, () => () => this.#nextTask())
    const scenarios = [...SCENARIO_KINDS, ...(this.#isLong ? SCENARIO_KINDS : [])].map(
      (kind) => () => this.#scenario(kind),
    )
    return shuffle([...tasks, ...scenarios], this.#dealer.rng).flatMap((next) => next())
  }

  /** Lets some clocks run ahead during a scenario. The others then catch up, since make cannot cope with a clock that goes back. */
  #scenario(kind: ScenarioKind): Step[] {
    const machines = [0, 1, 2]
    const ahead = this.#dealer.deal('clocks', [[0], [1], [2], [1, 2], [0, 2], [], [], [], [], []])
    const scenario = generateScenario(kind, this.#dealer)
    if (ahead.length === 0) return [scenario]
    const seconds = this.#dealer.about(SKEW_S_MAX)
    const behind = machines.filter((machine) => !ahead.includes(machine))
    return [{ type: 'clock', machines: ahead, seconds }, scenario, { type: 'clock', machines: behind, seconds }]
  }

  #nextTask(): Step[] {
    const task = this.#dealer.deal('task', this.#tasks())
    const steps: Step[] = []
    for (let left = this.#dealer.deal('runs', this.#isLong ? [2, 2, 3] : [1, 1, 2]); left > 0; left--) {
      const commands = [task()].flat()
      for (const { command, ...rest } of commands) {
        const [worker, isDetached] = [this.#dealer.deal('worker', [0, 0, 1]), this.#dealer.rng.below(5) === 0]
        const settleMs = rest.midway?.length ? this.#dealer.rng.below(2_000) : 0
        steps.push({ type: 'run', command: this.#dealer.fill(command), worker, isDetached, settleMs, ...rest })
      }
      const wasEdited = commands.some(({ midway }) => midway?.some(({ type }) => type === 'edit'))
      const edits = [...(wasEdited ? [] : [SOURCE_EDIT]), this.#dealer.deal('edit', EDITS)]
      steps.push({ type: 'edit', command: this.#dealer.fill(edits.join('; ')) })
    }
    steps.push({ type: 'edit', command: 'rm -rf out/0 out/1 out/2' })
    // CMake refuses a build directory that has moved.
    if (this.#dealer.deal('moves', [true, false, false, false]))
      steps.push(
        { type: 'edit', command: 'rm -rf build' },
        { type: 'move-project', to: this.#dealer.fill('project @') },
      )
    return steps
  }

  #tasks(): (() => Command | Command[])[] {
    const edit = (command: string): Incident[] => [{ type: 'edit', command: this.#dealer.fill(command) }]
    return [
      () => ({
        command: `$MIDWAY; ${this.#dealer.deal('make', ['make', 'make', 'make && make clean && make'])} && obj/app`,
        midway: this.#dealer.deal('edit midway', [edit(SOURCE_EDIT), []]),
      }),
      () => ({ command: 'cmake -B build >/dev/null && cmake --build build && build/app' }),
      () => this.#train(),
      () => this.#record(),
      () => this.#writeResults(),
      () => this.#print(),
      () => Array.from({ length: this.#isLong ? 4 : 1 }, () => ({ command: this.#dealer.deal('idiom', IDIOMS) })),
      () => ({
        command: 'mkdir -p out; log=out/sweep-$ROOST_ARRAY_INDEX; cat rate >>$log; cksum $log',
        elementsCount: 2 + this.#dealer.rng.below(4),
      }),
      () => ({
        command: `git status --short; git diff --stat; git log --format=%s; ${this.#dealer.deal('git', ['', 'git commit -qam "Job @"'])}`,
      }),
      () => [
        { command: 'echo @ >>count.log; cat count.log', subfolder: 'notes' },
        this.#dealer.deal<Command>('chore', [
          { command: 'echo @ >>notes/count.log; cksum notes/count.log best-*.pt; make clean' },
          { command: 'cat ./local.cfg', flags: pick([[], ['--in', 'local.cfg']], this.#dealer.rng)! },
          { command: 'echo @ >notes/plan.txt; $MIDWAY', midway: edit('echo "mine @" >notes/plan.txt') },
        ]),
      ],
    ]
  }

  #train(): Command {
    this.#epoch += 2 + this.#dealer.rng.below(3)
    const incident = this.#dealer.deal('moved', [true, false]) ? ({ type: 'move' } as const) : this.#disturbance()
    const looks: Incident[] = this.#dealer.deal('looks', [true, false]) ? [{ type: 'look' }] : []
    return { command: `sh train.sh ${this.#epoch}`, flags: ['--resume'], midway: [...looks, incident] }
  }

  #record(): Command {
    const modes = shuffle(['delete', 'wal'], this.#dealer.rng)
    const command = modes.map((mode) => `sh record.sh ${mode} ${100 + this.#dealer.rng.below(4_000)}`).join(' && ')
    return { command, midway: [{ type: 'look' }] }
  }

  #writeResults(): Command {
    const bytes = this.#dealer.about(this.#dealer.deal('bytes', this.#isLong ? [12 * MIB, 160 * MIB] : [MIB, 12 * MIB]))
    const count = this.#dealer.about(this.#dealer.deal('files', this.#isLong ? [1, 5, 50, 1_500] : [1, 5, 150]))
    return { command: `cat out/?/* 2>/dev/null | cksum; python3 noise.py @ ${bytes} ${count}` }
  }

  #print(): Command {
    const size = (): number => this.#dealer.about(this.#dealer.deal('output', [10, 5_000, 100_000, 6 * MIB]))
    const isLong = this.#isLong && this.#dealer.deal('long outage', [true, false])
    const of = pick<Victim>(['worker', 'worker', 'worker', 'bystander', 'submitter'], this.#dealer.rng)!
    return {
      command: `seq 999999 | head -c ${size()}; $MIDWAY; python3 noise.py @ ${size()}`,
      midway: [isLong ? { type: 'outage', of, seconds: this.#dealer.about(75) } : this.#disturbance()],
    }
  }

  #disturbance(): Incident {
    const seconds = 1 + this.#dealer.rng.below(this.#isLong ? 12 : 3)
    return this.#dealer.deal<Incident>('disturbance', [
      ...(['worker', 'bystander', 'submitter'] as const).map((of): Incident => ({ type: 'outage', of, seconds })),
      ...(['worker', 'bystander'] as const).map((of): Incident => ({ type: 'restart', of })),
    ])
  }
}
