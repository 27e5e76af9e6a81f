import { expect, test } from 'vitest'
import { modulesLoadedBy } from '../../../../aem/description/script/module-loads.ts'
import { loadableNames } from '../../../../aem/execution/tasks/module-catalog.ts'
import { moduleAttributes, readDescription, requirementOf } from '../../../../aem/protocol/index.ts'
import { checkAttributes } from '../../../../overlay/attributes/index.ts'
import { evaluate, parseExpression, scopeOf } from '../../../../overlay/index.ts'

test.each([
  [{ tasks: 4 }, { nodes: 1, cores: 4 }],
  [
    { tasks: 5, nodes: 2 },
    { nodes: 2, cores: 3 },
  ],
  [{ tasks: { count: 8, 'per-node': 4, cores: 2 } }, { nodes: 2, cores: 8 }],
  [{ grace: 0 }, { graceMs: 0 }],
  [{ signal: 'B:SIGUSR1@90' }, { signal: { name: 'USR1', beforeMs: 90_000, to: 'script' } }],
  [{ signal: 'R:12' }, { signal: { name: 'USR2', beforeMs: 60_000, to: 'tasks' } }],
])('reads %j', (fields, expected) => {
  expect(readDescription({ run: 'true', ...fields })).toMatchObject(expected)
})

test.each([
  [{ tasks: 1, nodes: 2 }, 'at least 2 tasks'],
  [{ tasks: 2, nodes: 2, checkpoint: { with: 'dmtcp' } }, 'cannot save tasks on several nodes'],
  [{ grace: '1h' }, 'at most 15 minutes'],
  [{ signal: 'USR3' }, 'not a signal'],
  [{ modules: ['a" || true'] }, 'not a module name'],
])('refuses %j', (fields, message) => {
  expect(() => readDescription({ run: 'true', ...fields })).toThrow(message)
})

test.each([50, 3_000])('a node with %i modules matches those that it has, and few others', (count) => {
  const names = Array.from({ length: count }, (_, index) => `tool${index}/1.0`)
  const my = scopeOf(checkAttributes(moduleAttributes(names)))
  const matches = (...modules: string[]): boolean =>
    evaluate(parseExpression(requirementOf(readDescription({ run: 'true', modules }))), { my }) === true
  expect(matches(...names.slice(-50))).toBe(true)
  expect(names.slice(0, 100).filter((name) => matches(`${name}b`)).length).toBeLessThan(15)
})

test('a module can be named without its version, or with the start of it', () => {
  expect(loadableNames('/opt/modules:\ngcc/\ngcc/12.2(default)\nopen-mpi <L>\n')).toEqual([
    'gcc',
    'gcc/12',
    'gcc/12.2',
    'open-mpi',
  ])
})

test.each([
  ['module purge; module load a/1 "b" # c\nml d -e && module add \\\n f 2>/dev/null', ['a/1', 'b', 'd', 'f']],
  ['module load a/$V b || exit 1\nmodule load c || true\nml list', ['b']],
  ['if true; then module load a; fi\ncat <<END\nmodule load b\nEND\nmodule swap c d', ['d']],
  ['module load a\nmodule use ./own\nmodule load b', ['a']],
])('finds the modules that %j must have', (script, names) => {
  expect(modulesLoadedBy(script)).toEqual(names)
})
