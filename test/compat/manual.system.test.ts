// Runs the programs in the manual of 0.4 against today's build, and looks for the names in its reference. See README.md.
import { existsSync, globSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { SETTING_KEYS } from '../../node/config/index.ts'
import { builtInPlugins } from '../../node/main.ts'
import { KNOWN_ATTRIBUTES } from '../../overlay/attributes/table.ts'
import type { Table } from '../../overlay/contract/index.ts'
import { cliReference } from '../../scripts/docs/cli-reference.ts'
import { errorReference } from '../../scripts/docs/error-reference.ts'
import { packageExports } from '../../scripts/docs/package-exports.ts'
import { ROOT } from '../../scripts/docs/pages.ts'
import { runSteps } from '../../scripts/docs/tutorial.ts'
import { jobSchema } from '../../scripts/job-schema.ts'
import { ENTRY } from '../support/entry.ts'
import { CARDS, nvidiaSmi, writeTree } from '../support/gpus.ts'
import { hasCondaPackages, PYTHON } from '../support/python.ts'
import { exportNames, generatedNames, readManual } from './manual.ts'
import { REMOVALS } from './removals.ts'
import { canSandbox, Sandbox } from './sandbox.ts'

const { files, names, tutorial } = readManual()

/** Returns a Python block that follows the guide's first, with the names that the guide leaves to the reader. */
const python = (block: string): string =>
  `import fsspec, pandas, roost\ngrid = roost.connect()\nsimulate = abs\n${files[`guides/${block}.python`]}`

/** The manual's files, and what their surrounding text tells the reader to add. */
const HOME = {
  ...files,
  '.config/roost/config.yaml': `{ name: lab-7, listen: 127.0.0.1, software: [bash],
    plugins: { aem: { cores: 4, testGpus: false }, ~/licences.mjs: { count: 4 }, ~/examples/plugin: {} } }`,
  'licences.mjs': `import { createRouter, json, openReplicatedState, route, serveRoutes, shape, SnapshotTable, z } from 'roost-grid/plugin'
    import { plugin as first } from './reference/plugins-1.js'
    ${files['reference/plugins-4.js']}
    async function start(host) {
      await first.start(host)
      ${files['reference/plugins-2.js']}${files['reference/plugins-3.js']}
    }
    export const plugin = { ...first, start, commands: { words: { visit: 'count' }, load: async () => ({ register }) } }`,
  'package.json': '{ "type": "module" }',
  'node_modules/roost-discovery/index.js': `export * from 'roost-grid/discovery'`,
  'project/train.py': 'print("trained")',
  'run.py': `${python('python-1')}print(sum(results))\n${files['guides/python-2.python']}print(job.read("out.txt"))`,
  // Installing the package would register the protocol.
  'frames.py': `import fsspec; fsspec.register_implementation("roost", "roost.fsspec.RoostFileSystem")
${python('python-4')}print(grid.find("Licences == 4") != [])`,
  'shared.py': python('services-1'),
  'Main.java': `import java.io.*; import java.nio.file.*; import roost.*;
    class Main { void run() throws Exception { ${files['guides/python-1.java']} } }`,
}

/** The names that the code has in no list, so that the source is searched for them. */
const UNLISTED = /^(variable|metric|route \w+ .*\/console\/|attribute (CachedEnvironments|\w+Tools|SharedFileSystems))/

const HAS_PYTHON = hasCondaPackages('cloudpickle', 'fsspec', 'pandas', 'distributed')
const JAVA_SOURCES = join(ROOT, 'clients/java/src/main/java')

/** A title, a script, what its output must contain, and whether its tools are missing. */
const PROGRAMS: readonly [string, string, string, boolean?][] = [
  ['the plugin page', `roost visit home; roost find 'Licences == 4' -n 1 >/dev/null`, '1 visits'],
  ['examples/plugin', 'roost --json tally visits --add 3', '"value": 3'],
  [
    'examples/wordcount.yaml',
    'cd examples; roost submit --nodes 1 wordcount.yaml; roost wait @last; roost logs @last',
    'unit 0 of 1',
  ],
  ['examples/profiles', 'roost fleet plan examples/profiles', ''],
  ['the batch scripts', 'for file in examples/*/*.sbatch; do roost job convert --to yaml $file; done', 'run:'],
  [
    'the policies',
    `roost vo policy test examples/policy.cedar examples/policy.cases
    roost vo policy set operations/members-1.cedar; roost node policy set operations/members-2.cedar`,
    '',
  ],
  [
    'the SQL queries',
    `grep -v ^-- reference/sql-1.sql | tr '\\n;' ' \\n' | grep SELECT | xargs -d '\\n' -n 1 roost sql --csv`,
    'hours',
  ],
  [
    'the TypeScript client',
    `cd project; node ../guides/python-1.ts >../client.log &
    eventually 'roost topic publish progress halfway && grep halfway ~/client.log'; kill $!; cat ~/client.log`,
    'trained',
  ],
  ['the Python client', 'cd project; python ../run.py', "49995000\nb'a\\nb\\n'", !HAS_PYTHON],
  [
    'pandas and fsspec',
    `roost fs create home; echo x | roost fs put - home:/a.csv; roost fs mkdir home:/results; python frames.py; roost fs ls home:/results`,
    'True\nb.csv',
    !HAS_PYTHON,
  ],
  [
    'topics and objects in Python',
    `python -u shared.py >shared.log & eventually 'roost object put config/a 1 && grep config/a shared.log'; kill $!; cat shared.log`,
    "{'step': 1}",
    !HAS_PYTHON,
  ],
  // These build an environment from the Internet, or need Ray or PyTorch.
  [
    'the imports of the other Python programs',
    `python -m py_compile guides/*.python examples/*/*.py; grep -h '^from' guides/python-5.python | python -`,
    '',
    !HAS_PYTHON,
  ],
  [
    'the types of the C++ program',
    `g++ -std=c++17 -fsyntax-only -I '${ROOT}/clients/cpp/include' guides/python-1.cpp`,
    '',
    !existsSync('/usr/bin/g++'),
  ],
  [
    'the types of the Java program',
    `javac -d classes '${JAVA_SOURCES}'/roost/*.java Main.java`,
    '',
    !existsSync('/usr/bin/javac'),
  ],
  [
    'the discovery library',
    `node reference/discovery-1.js >first.log & first=$!
    node reference/discovery-1.js "$(eventually 'grep -o /ip4.* first.log')" >second.log &
    eventually 'grep Gpus second.log'; kill $first $!`,
    'Gpus: 2',
  ],
  [
    'examples/discovery',
    `node examples/discovery/server.js >server.log & eventually 'grep http server.log'; kill $!`,
    'http',
  ],
  [
    'the simulator library',
    `roost sim run selection --nodes 20 --cycles 2 --queries 5 --share 0.3 --protocol ./guides/simulator-1.js
    node guides/simulator-2.js; node examples/sim/compare.mjs`,
    'flood',
  ],
]

test('every command of the tutorial succeeds', () => {
  const steps = runSteps(tutorial.map((command) => ({ command, output: '' })))
  expect(steps.map(({ output }) => output).join('')).toMatch(/y = 3.00 \+ 0.50 x[^]*ONE TWO THREE FOUR FIVE/)
})

describe.skipIf(!canSandbox())('on a grid of one machine', () => {
  let sandbox: Sandbox

  beforeAll(async () => {
    sandbox = new Sandbox()
    const home = join(sandbox.directory, 'n1')
    writeTree(home, HOME)
    symlinkSync(ROOT, join(home, 'node_modules/roost-grid'))
    for (const name of ['@libp2p', 'libp2p', 'rolldown'])
      symlinkSync(join(ROOT, 'node_modules', name), join(home, 'node_modules', name))
    await sandbox.start()
    sandbox.install(process.execPath, ENTRY)
    symlinkSync(process.execPath, join(sandbox.directory, 'run/bin/node'))
    sandbox.write('run/bin/nvidia-smi', nvidiaSmi({ [CARDS]: '0, GPU-0, NVIDIA A10, 24576' }))
    sandbox.write('run/bin/python', `#!/bin/sh\nPYTHONPATH='${ROOT}/clients/python/src' exec '${PYTHON}' -B "$@"\n`)
    await sandbox.shell('start n1')
  })
  afterAll(() => sandbox[Symbol.asyncDispose]())

  for (const [title, script, output, isSkipped = false] of PROGRAMS)
    test.skipIf(isSkipped)(title, async () => expect(await sandbox.shell(script)).toContain(output))

  test('the names in the reference still exist, or the changelog mentions them', async () => {
    const get = async (path: string): Promise<any> =>
      JSON.parse(await sandbox.shell(`curl -fsS --unix-socket $DATA/roost.sock http://roost${path}`))
    const routes = [await get('/openapi.json'), await get('/v1/openapi.json')].flatMap(({ paths }) =>
      Object.entries<object>(paths).flatMap(([path, methods]) => Object.keys(methods).map((one) => `${one} ${path}/`)),
    )
    const { tables }: { tables: Table[] } = JSON.parse(await sandbox.shell('roost --json sql tables'))
    const plugins = await Promise.all(Object.values(builtInPlugins).map((load) => load()))
    const listed = new Set([
      ...generatedNames(await cliReference(), errorReference()),
      ...[...packageExports()].flatMap(([specifier, entries]) =>
        entries.flatMap(({ name, declaration }) => exportNames(specifier, name, declaration)),
      ),
      ...Object.keys(SETTING_KEYS).map((key) => `setting ${key}`),
      ...plugins.flatMap(({ name, settings = [] }) => settings.map((key) => `setting plugins.${name}.${key}`)),
      ...KNOWN_ATTRIBUTES.map(({ name }) => `attribute ${name}`),
      ...fieldsOf((jobSchema as any).definitions.job, 'field '),
      ...tables.flatMap((table) => table.columns.map(({ name }) => `column ${table.name}.${name}`)),
    ])
    const source = globSync('{aem,clients,node,overlay,plugins,xfs}/**/*.{ts,sh,pl,py}', { cwd: ROOT })
      .map((file) => readFileSync(join(ROOT, file), 'utf8').replaceAll(/^\s*(\/\/|\/?\*|# ).*$/gm, ''))
      .join('\n')

    const exists = (entry: string): boolean => {
      const [, kind, name = ''] = /^(\w+) (.*)/.exec(entry)!
      if (UNLISTED.test(entry)) return sourcePattern(/\/console\/\w+/.exec(name)?.[0] ?? name).test(source)
      if (kind === 'route') return routes.some((route) => routePattern(name).test(route))
      return listed.has(entry)
    }
    const planted = ['route GET /gone', 'metric roost_net_gone_count', 'variable ROOST_GONE', 'command roost ps --gone']
    expect(planted.filter(exists)).toEqual([])
    expect(names.filter((entry) => !exists(entry))).toEqual(REMOVALS.toSorted())
  })
})

/** Matches a route that starts with a path of the manual, which may omit a prefix and has placeholders in capitals. */
function routePattern(shown: string): RegExp {
  const [, method = '\\w+', path = ''] = /^(?:([A-Z]+) )?([^?]*?)(\/\.\.\.|\?.*)?$/.exec(shown)!
  return new RegExp(`^${method} .*${path.replace(/\b[A-Z]+\b|\{\w+\}/g, '[^/]+')}/`, 'i')
}

/** Matches a name without the prefix that the code adds. */
function sourcePattern(name: string): RegExp {
  const rest = name.replace(/^roost_(aem|net|discovery)_/, '').replaceAll('.', '\\.')
  return new RegExp(`${rest.replace(/(?<![A-Z])(X|N|NAME)(?![A-Z])|<\w+>/g, '[^\\s\'"]*')}(?![A-Za-z_])`)
}

function fieldsOf(schema: any, prefix: string): string[] {
  return [
    ...Object.entries(schema.properties ?? {}).flatMap(([key, inner]) => [
      prefix + key,
      ...fieldsOf(inner, `${prefix}${key}.`),
    ]),
    ...(schema.anyOf ?? []).flatMap((inner: unknown) => fieldsOf(inner, prefix)),
  ]
}
