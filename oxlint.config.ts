// The layers of the source, as lint rules. An override replaces the options of an earlier one, so each table goes from
// general to specific. A `!` pattern also exempts an import from the later bans in its row.
// test/import-rules.test.ts breaks every rule once.

import type { OxlintConfig, OxlintOverride } from 'oxlint'

type Ban = ({ regex: string } | { group: string[] }) & { message: string; allowTypeImports?: boolean }

/** Code that gets time, randomness and the network from its `Env`, as `overlay/` does. */
const PROTOCOLS = '{aem,xfs,plugins/fleet,plugins/sharing,plugins/monitor/alerts}/protocol'
const PURE_PACKAGES = ['uint8arrays', 'uint8arrays/*']
const IMPURE_GLOBALS =
  'Date process Buffer setTimeout setInterval setImmediate queueMicrotask performance crypto fetch console'

/** Plugins in `plugins/` can reach each other without naming that folder. */
const PLUGINS = 'aem xfs plugins monitor sharing fleet'
const TOP = 'clients sim testbed test bench'

/** The folders of `aem/` above `protocol/`, lowest first. Each may import only those before it. */
const JOB_LAYERS = [
  ...['xml', 'secrets', 'slurm', 'registry', 'accounting', 'description', 'data', 'environment-files'],
  ...['store', 'notices', 'execution', 'service', 'client', 'commands'],
]
/** How far below `aem/` a file may be. Names such as `store` recur, so a ban must count the `../` in a path. */
const JOB_DEPTHS = [1, 2, 3, 4]

/** The folders that each folder of `aem/protocol/` may import. */
const SCHEDULER_LAYERS = {
  '{base,scheduling}': '',
  jobspec: 'base',
  model: 'base scheduling jobspec',
  '{actions,ports}': 'base scheduling jobspec model',
  children: 'base jobspec model actions',
  '{accounting,log,reservations,watch}': 'base scheduling jobspec model ports',
  policy: 'base jobspec model ports',
  quota: 'base jobspec model ports log',
  why: 'base scheduling jobspec model ports reservations',
  custody: 'base jobspec model actions ports policy log why placement',
  worker: 'base scheduling jobspec model actions ports policy quota reservations why',
  placement: 'base scheduling jobspec model actions ports policy quota log why',
  controller: 'base jobspec model actions children ports policy quota log why placement custody',
  agent: '[a-z]*',
}

/** Bans all files of other folders but `index.ts`. */
const VIA_INDEX: Ban = {
  regex: '^(\\.\\.?/)+([a-z0-9-]+/)+([^i/]|i[^n/]|in[^d]|ind[^e]|inde[^x])[a-z0-9-]*\\.ts$',
  message: 'import another folder through its index.ts',
}
const VIA_OVERLAY_INDEX: Ban = {
  group: ['**/overlay/**', '!**/overlay/index.ts', '!**/overlay/contract/index.ts'],
  message: 'import overlay through overlay/index.ts or overlay/contract/index.ts',
}
const LIBP2P: Ban = { regex: 'libp2p', message: 'only node/net may import libp2p' }
const PURE = [folders(`lib node ${PLUGINS} ${TOP}`), VIA_INDEX]
const DAEMON = [folders(`${PLUGINS} ${TOP}`), VIA_INDEX, VIA_OVERLAY_INDEX]
const PLUGIN = [...DAEMON, folders('node'), LIBP2P]

/** What each part of the source must not import. */
const BANS: Record<string, Ban[]> = {
  'overlay/**': [...PURE, ...packagesExcept()],
  'overlay/contract/**': [...PURE, ...packagesExcept('hono', 'hono/*', 'commander')],
  '{lib,aem,xfs,plugins}/**': PLUGIN,
  ...Object.fromEntries(
    JOB_LAYERS.flatMap((layer) =>
      JOB_DEPTHS.map((depth) => [`aem/${layer}${'/*'.repeat(depth)}`, [...PLUGIN, jobLayersAbove(layer, depth)]]),
    ),
  ),
  [`${PROTOCOLS}/**`]: [...PURE, ...packagesExcept(), drivers(1)],
  [`${PROTOCOLS}/*/**`]: [...PURE, ...packagesExcept(), drivers(2)],
  [`${PROTOCOLS}/*/*/**`]: [...PURE, ...packagesExcept(), drivers(3)],
  'plugins/monitor/alerts/protocol/*': [...PURE, ...packagesExcept(), drivers(1), drivers(2)],
  ...Object.fromEntries(
    Object.entries(SCHEDULER_LAYERS).map(([layer, lower]) => [
      `aem/protocol/${layer}/**`,
      [allExcept(...lower.split(' ').map((name) => `../${name}`))],
    ]),
  ),
  'aem/protocol/jobspec/*/**': [allExcept('../arrays', '../fields', '../../base')],
  'node/**': [...DAEMON, LIBP2P],
  'node/net/**': DAEMON,
  'migrations/**': [folders(TOP), VIA_INDEX, VIA_OVERLAY_INDEX, LIBP2P],
  'migrations/catalog/**': [folders(`lib node aem plugins ${TOP}`), VIA_INDEX, ...packagesExcept()],
  'node/main.ts': [folders(TOP), VIA_INDEX],
  'clients/typescript/**': [valuesFrom('../**', '!../../{overlay,lib/terminal,node/client,node/data}/index.ts')],
  'clients/web/**': [
    valuesFrom('node:*', '../**/{node,aem,xfs,plugins,http,sim,test,bench}/**', '!../**/{aem,xfs}/protocol/**'),
  ],
  'testbed/**': [folders('clients test bench'), LIBP2P],
  'sim/**': [
    folders('lib/common lib/http node clients testbed test bench'),
    LIBP2P,
    {
      group: ['**/{aem,xfs,plugins}/**', '!**/{aem,xfs,fleet}/protocol/**'],
      message: 'the simulator may import only the protocol folder of a plugin',
    },
  ],
}

/** Files whose types may refer to each other. No file may import a value in a cycle. */
const TYPE_CYCLES = [
  'overlay/{classad,descriptor}/*',
  'xfs/protocol/{catalog,data}/*',
  'xfs/{s3,service}/*',
  'plugins/sharing/service/*',
  'sim/**',
  'test/**',
]

function folders(names: string): Ban {
  return {
    regex: `^(\\.\\./)+(${names.replaceAll(' ', '|')})/`,
    message: 'imports point down, and plugins are reached through overlay/contract: see docs/design/overview.md',
  }
}

/** Bans the higher folders and the entry point of `aem/`, which is `depth` levels up. */
function jobLayersAbove(layer: string, depth: number): Ban {
  const above = JOB_LAYERS.slice(JOB_LAYERS.indexOf(layer) + 1).map((name) => `${name}/`)
  return {
    regex: `^(\\.\\./){${depth}}(${[...above, 'index\\.ts'].join('|')})`,
    message: 'import only from lower folders: see aem/README.md',
  }
}

function packagesExcept(...allowed: string[]): Ban[] {
  const message = 'protocol code must not import this package or node: module'
  return [
    { group: [...PURE_PACKAGES, ...allowed].map((name) => `!${name}`), message },
    { regex: '^[@#a-z]', message },
  ]
}

/** Bans the rest of a plugin, whose folder is `depth` levels up. */
function drivers(depth: number): Ban {
  return { regex: `^(\\.\\./){${depth}}[a-z]`, message: 'protocol code may depend only on overlay' }
}

function allExcept(...lower: string[]): Ban {
  const entries = ['./*', '../**/overlay', ...lower].map((folder) => `${folder}/index.ts`)
  return {
    group: ['**', ...['./*.ts', ...entries, ...PURE_PACKAGES].map((name) => `!${name}`)],
    message: 'import only from lower layers, through their index.ts: see aem/protocol/README.md',
  }
}

function valuesFrom(...group: string[]): Ban {
  return { group, allowTypeImports: true, message: 'a client calls the HTTP API: import only types from here' }
}

export default {
  plugins: ['import', 'typescript'],
  categories: { correctness: 'error' },
  ignorePatterns: ['dist/**', 'node_modules/**'],
  rules: { 'import/no-cycle': ['error', { ignoreTypes: false }] },
  overrides: [
    ...Object.entries(BANS).map(([files, patterns]): OxlintOverride => ({
      files: [files],
      rules: { 'no-restricted-imports': ['error', { patterns }] },
    })),
    { files: TYPE_CYCLES, rules: { 'import/no-cycle': ['error', { ignoreTypes: true }] } },
    { files: ['overlay/contract/**'], rules: { 'typescript/consistent-type-imports': 'error' } },
    {
      files: ['overlay/**', `${PROTOCOLS}/**`, 'migrations/catalog/**'],
      rules: {
        'no-restricted-globals': ['error', ...IMPURE_GLOBALS.split(' ')],
        'no-restricted-properties': [
          'error',
          { object: 'Math', property: 'random', message: 'use env.rng so that simulations are reproducible' },
        ],
      },
    },
    {
      files: ['clients/web/**'],
      plugins: ['import', 'typescript', 'react'],
      rules: {
        'react/no-danger': 'error',
        'no-restricted-properties': [
          'error',
          ...['innerHTML', 'outerHTML', 'insertAdjacentHTML', 'setHTMLUnsafe', 'srcdoc'].map((property) => ({
            property,
            message: 'render text with JSX, never as markup',
          })),
        ],
      },
    },
  ],
} satisfies OxlintConfig
