import type { Dealer } from './dealer.ts'
import { SOURCE_EDIT } from './project.ts'

/**
 * Scenarios are work with several jobs, or with Git, in which the user decides when to fetch. Locally, each job runs to its end
 * when it is submitted. On the grid it stops at each `$MIDWAY GATE` until a `pass` opens that gate.
 */

/** The two cases in which a fetch must fail, by the second rule under "Conflicts" in docs/guides/jobs.md. */
export type Refusal =
  /** The path has changed here since `writer` got it. */
  { readonly type: 'conflict'; readonly path: string; readonly writer: string } | { readonly type: 'other-branch' }

export interface Submission {
  readonly type: 'submit'
  readonly job: string
  readonly command: string
  readonly worker: number
  readonly after?: string
  /** Follows the job and fetches its results in the same command. */
  readonly isAttached?: boolean
  /** The gate at which the job will be cancelled. */
  readonly cancelledAt?: string
}

export interface Rerun {
  readonly type: 'rerun'
  readonly job: string
  readonly of: string
  readonly isSame: boolean
  readonly isAttached?: boolean
}

export interface Fetch {
  readonly type: 'get'
  readonly job: string
  readonly isForced?: boolean
  readonly refusal?: Refusal
}

export type Action =
  | Submission
  | Rerun
  | { readonly type: 'edit'; readonly command: string }
  | { readonly type: 'reach' | 'pass'; readonly gate: string }
  | { readonly type: 'wait' | 'cancel'; readonly job: string }
  /** Fetches from a running job, which has written `path`. */
  | { readonly type: 'look'; readonly job: string; readonly path: string }
  | Fetch
  | { readonly type: 'compare' }

export interface Scenario {
  readonly type: 'scenario'
  readonly kind: ScenarioKind
  readonly actions: readonly Action[]
}

const COMMIT = 'git add -A && git commit -q --allow-empty -m "Save @"'
const STASH_AND_POP = 'git stash -q && git stash pop -q'
const BUILD = 'make -s && obj/app'
/** Changes a tracked file, an ignored one and a build. */
const WORK = `echo "@ at $(cat rate)" | tee -a table.csv >>work.log; cksum table.csv work.log; ${BUILD}`
const FILE_TIMES = ['-3 days', '-20 minutes', '+20 minutes', '+3 days']

const edit = (command: string): Action => ({ type: 'edit', command })
const [reach, pass] = [
  (gate: string): Action => ({ type: 'reach', gate }),
  (gate: string): Action => ({ type: 'pass', gate }),
]
const wait = (job: string): Action => ({ type: 'wait', job })
const get = (job: string, refusal?: Refusal): Action => ({ type: 'get', job, ...(refusal && { refusal }) })
const force = (job: string): Action => ({ type: 'get', job, isForced: true })
const conflict = (path: string, writer: string): Refusal => ({ type: 'conflict', path, writer })
const COMPARE: Action = { type: 'compare' }

function submit(dealer: Dealer, job: string, command: string, options: Partial<Submission> = {}): Action {
  return { type: 'submit', job, command, worker: dealer.deal('scenario worker', [0, 0, 1]), ...options }
}

/** Runs job `a` up to its gate, does something, and lets it end. */
function during(dealer: Dealer, command: string, meanwhile: readonly Action[]): Action[] {
  return [submit(dealer, 'a', command), reach('a'), ...meanwhile, pass('a'), wait('a')]
}

/** The first job of a chain. It also removes a file that it has shown midway, and one that Git has. */
const PARENT = `echo @ >>table.csv; echo @ >half.pt; rm old.txt; $MIDWAY a; mv half.pt whole.pt; ${WORK}`
const CHILD = `cksum table.csv *.pt *.txt; ${WORK}`
const BEFORE_CHAIN = edit(`echo @ >old.txt; ${COMMIT}; ${SOURCE_EDIT}`)

const SCENARIOS = {
  stash: (dealer) => [
    edit(`${COMMIT}; ${SOURCE_EDIT}; echo @ >>table.csv`),
    ...dealer.deal('stash', [
      [...during(dealer, `$MIDWAY a; ${WORK}`, [edit(STASH_AND_POP)]), get('a')],
      [...during(dealer, `${WORK}; $MIDWAY a`, []), edit(STASH_AND_POP), get('a')],
      [
        ...during(dealer, `$MIDWAY a; cat rate table.csv >>work.log; ${BUILD}`, [edit('git stash -q')]),
        get('a'),
        COMPARE,
        submit(dealer, 'b', BUILD, { isAttached: true }),
        edit('git stash pop -q'),
      ],
      [edit('git stash -q'), submit(dealer, 'a', BUILD, { isAttached: true }), edit('git stash pop -q')],
    ]),
    COMPARE,
    submit(dealer, 'c', WORK, { isAttached: true }),
  ],

  'switch branches before and during a job': (dealer) => {
    const [away, back] = [edit('git switch -q main'), edit('git switch -q idea')]
    const refused = get('a', { type: 'other-branch' })
    return [
      edit(`${COMMIT}; git switch -qc idea; ${SOURCE_EDIT}; echo @ >idea.txt; ${COMMIT}`),
      ...dealer.deal('branch', [
        [...during(dealer, `$MIDWAY a; ${WORK}`, [away]), refused, back],
        [...during(dealer, `${WORK}; $MIDWAY a`, [away, refused]), back],
        [...during(dealer, `$MIDWAY a; ${WORK}`, [away, back]), away, refused, back],
      ]),
      get('a'),
      COMPARE,
      edit(`${COMMIT}; git switch -q main`),
      submit(dealer, 'b', `ls *.txt; ${WORK}`, {
        isAttached: true,
        ...dealer.deal('after branch', [{}, { after: 'a' }]),
      }),
      edit('git branch -qD idea'),
    ]
  },

  'fetch midway and cancel': (dealer) => [
    submit(
      dealer,
      'a',
      'echo @ | tee -a table.csv rows.log >gone.pt; $MIDWAY a; rm gone.pt; echo @ | tee -a table.csv rows.log; $MIDWAY end; echo never >rows.log',
      { cancelledAt: 'end' },
    ),
    reach('a'),
    { type: 'look', job: 'a', path: 'gone.pt' },
    ...dealer.deal('edit before cancel', [[], [edit(SOURCE_EDIT)], [edit('touch -c rows.log gone.pt table.csv')]]),
    pass('a'),
    reach('end'),
    { type: 'cancel', job: 'a' },
    get('a'),
    COMPARE,
    submit(dealer, 'b', 'cksum table.csv rows.log *.pt', { isAttached: true }),
  ],

  'rerun, also with --same': (dealer) => {
    const same: Rerun = { type: 'rerun', job: 'same', of: 'a', isSame: true }
    const again: Rerun = { type: 'rerun', job: 'again', of: 'a', isSame: false, isAttached: true }
    return [
      edit('rm -f fit.pt'),
      submit(dealer, 'a', 'echo "@ at $(cat rate)" | tee fit.pt', { isAttached: true }),
      edit(SOURCE_EDIT),
      ...dealer.deal<Action[]>('rerun', [
        [{ ...same, isAttached: true }, COMPARE, again],
        [edit('rm fit.pt'), { ...same, isAttached: true }, COMPARE, again],
        [again, COMPARE, same, wait('same'), { type: 'get', job: 'same' }],
      ]),
    ]
  },

  'two disjoint jobs at once': (dealer) => [
    submit(dealer, 'a', `mkdir -p out; echo @ >>out/a; $MIDWAY a; ${WORK}`),
    submit(dealer, 'b', 'mkdir -p out; echo @ >>out/b; $MIDWAY b; echo @ >>notes/plan.txt; cksum out/b'),
    reach('a'),
    reach('b'),
    ...dealer.deal<Action[]>('look at one', [[], [{ type: 'look', job: 'a', path: 'out/a' }]]),
    ...dealer
      .deal('order', ['ab', 'ba'])
      .split('')
      .flatMap((job) => [pass(job), wait(job), get(job)]),
  ],

  'two conflicting jobs at once': (dealer) => {
    const path = dealer.deal('contested', ['table.csv', 'contested.pt', 'notes/plan.txt'])
    return [
      ...['a', 'b'].map((job) => submit(dealer, job, `echo @ >${path}; echo @ >${job}.log; $MIDWAY ${job}`)),
      ...[reach, pass, wait].flatMap((act) => [act('a'), act('b')]),
      ...dealer.deal('winner', [
        [get('a'), get('b', conflict(path, 'b')), force('b')],
        [get('b'), get('a', conflict(path, 'a'))],
      ]),
    ]
  },

  'chain to a fetched job': (dealer) => [
    BEFORE_CHAIN,
    submit(dealer, 'a', PARENT.replace('$MIDWAY a; ', ''), { isAttached: true }),
    edit(
      dealer.deal('edit of a result', [
        `echo @ >>table.csv; ${SOURCE_EDIT}`,
        'rm whole.pt work.log; echo @ >old.txt',
        'mv whole.pt best-@.pt; git stash -q',
        `${STASH_AND_POP}; echo @ >whole.pt`,
      ]),
    ),
    submit(dealer, 'b', CHILD, { after: 'a', isAttached: true }),
  ],

  'chain to an unfetched job': (dealer) => {
    const child = submit(dealer, 'b', CHILD, { after: 'a' })
    const edited = edit(dealer.deal('edit in a chain', [SOURCE_EDIT, `${STASH_AND_POP}; echo @ >new.txt`]))
    const reader = submit(dealer, 'b', 'cksum table.csv *.pt *.txt | tee work.log', { after: 'a' })
    return [
      BEFORE_CHAIN,
      ...dealer.deal('unfetched', [
        [...during(dealer, PARENT, [edited, child]), wait('b'), get('b')],
        [...during(dealer, PARENT, [edited, child]), wait('b'), get('a'), get('b')],
        [...during(dealer, PARENT, []), edited, child, wait('b'), get('b'), COMPARE, get('a')],
        [
          ...during(dealer, PARENT, [edit('echo @ >table.csv'), reader]),
          wait('b'),
          get('b', conflict('table.csv', 'a')),
        ],
      ]),
    ]
  },

  'chain to a job that was fetched midway': (dealer) => {
    const look: Action = { type: 'look', job: 'a', path: 'half.pt' }
    const edited = edit(dealer.deal('edit after a look', [SOURCE_EDIT, `${STASH_AND_POP}; touch -c half.pt`]))
    const child = submit(dealer, 'b', CHILD, { after: 'a' })
    return [
      BEFORE_CHAIN,
      ...dealer.deal('looked at', [
        during(dealer, PARENT, [look, edited, child]),
        [...during(dealer, PARENT, [look]), edited, child],
      ]),
      wait('b'),
      get('b'),
    ]
  },

  'shifted file times': (dealer) => {
    const touch = (path: string): string => `touch -d '${dealer.deal('file time', FILE_TIMES)}' ${path}`
    const command = `$MIDWAY a; echo @ >>table.csv; cksum table.csv >dated.csv; ${touch('table.csv dated.csv')}`
    // Neither the size nor the time shows this edit.
    const hiddenEdit = 'cp -p dated.csv time; tr a-z b-za <time >dated.csv; touch -r time dated.csv; rm time'
    return [
      edit(`echo earlier >dated.csv; ${touch('table.csv dated.csv')}`),
      ...during(dealer, command, [edit(touch('table.csv'))]),
      ...dealer.deal('dated', [[], [get('a'), edit(touch('table.csv'))], [get('a'), edit(hiddenEdit)]]),
      submit(dealer, 'b', 'cat dated.csv | tee -a table.csv', { after: 'a', isAttached: true }),
    ]
  },
} satisfies Record<string, (dealer: Dealer) => Action[]>

export type ScenarioKind = keyof typeof SCENARIOS
export const SCENARIO_KINDS = Object.keys(SCENARIOS) as ScenarioKind[]

export function generateScenario(kind: ScenarioKind, dealer: Dealer): Scenario {
  const filled = (action: Action): Action =>
    'command' in action ? { ...action, command: dealer.fill(action.command) } : action
  return { type: 'scenario', kind, actions: [...SCENARIOS[kind](dealer), COMPARE].map(filled) }
}
