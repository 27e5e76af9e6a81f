import { join } from 'node:path'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { planLines } from '../../../../plugins/fleet/commands/profiles/versions.ts'
import {
  compileProfiles,
  decodeContent,
  encodeContent,
  hashContent,
  isMap,
  mergeProfiles,
  planProfiles,
  problemText,
  type Machine,
  type Profile,
} from '../../../../plugins/fleet/profile/index.ts'
import { parseProfiles, readDirectory } from '../../../../plugins/fleet/profile/read/index.ts'
import type { Attributes } from '../../../../overlay/index.ts'

const profilesOf = (...texts: string[]): readonly Profile[] =>
  parseProfiles(Object.fromEntries(texts.map((text, index) => [`${index}.yaml`, text]))).profiles

function machine(name: string, attributes: Attributes = {}, rest: Partial<Machine> = {}): Machine {
  return {
    id: name,
    name,
    state: 'enrolled',
    attributes: { Name: name, ...attributes },
    version: 0,
    sources: [],
    ...rest,
  }
}

const problemsOf = (...texts: string[]): string[] =>
  planProfiles(profilesOf(...texts), [machine('a'), machine('b')]).problems.map(problemText)

test('the example directory is valid, and each layer overrides those below it', async () => {
  const { profiles, warnings } = await readDirectory(join(import.meta.dirname, '../../../../examples/profiles'))
  const attributes = { Name: 'gpu-2', Gpus: 1, Site: 'lyon' }
  const plan = planProfiles(profiles, [machine('desk'), machine('gpu-1', { Gpus: 4 }), machine('gpu-2', attributes)])
  expect([...warnings, ...plan.warnings, ...plan.problems]).toEqual([])
  const { labels, packages, values } = compileProfiles(profiles, attributes).profile
  expect({ labels, packages, values }).toEqual({
    labels: { queue: 'interactive' },
    packages: { htop: { state: 'present', version: '3.*' }, chrony: { state: 'present' } },
    values: { nfs: { server: 'files-lyon', export: '/data' } },
  })
})

test('ranks by layer before priority, and records what a value overrides', () => {
  const profiles = profilesOf(
    'layer: site\nwhere: true\nvalues: {a: [1]}',
    'priority: 99\nvalues: {a: [2]}',
    'values: {a: 3}',
  )
  expect(mergeProfiles(profiles).winners).toMatchObject([
    { value: [1], file: '0.yaml', line: 3, overrides: [{ value: [2] }, { value: 3 }] },
  ])
})

test('removing a field does not create its entry', () => {
  expect(mergeProfiles(profilesOf('packages: {a: {version: null}}')).tree).toEqual({})
})

test('reports equal ranks that disagree, unless a higher rank settles it or they select different machines', () => {
  const [one, two] = ['values: {a: 1}', '\nvalues: {a: 2}']
  expect(problemsOf(one, two)).toEqual([expect.stringMatching(/^1.yaml:2: values.a: conflicts with 0.yaml:1.*on a, b/)])
  expect(problemsOf(one, 'values: {a: {b: 1}}')).toHaveLength(1)
  expect(problemsOf(one, 'values: null')).toHaveLength(1)
  expect(problemsOf(one, one)).toEqual([])
  expect(problemsOf(one, two, 'priority: 1\nvalues: {a: 3}')).toEqual([])
  expect(problemsOf(`where: Name == "a"\n${one}`, `where: Name == "b"${two}`)).toEqual([])
})

test.each([
  [['actions: {x: {timeout: 1m}}', 'where: Name == "a"\nactions: {x: {command: ls}}'], /^0.yaml:1: .*missing \(on b\)/],
  [['files: {/a: {content: x}}', 'priority: 1\nfiles: {/a: {link: /b}}'], /^1.yaml:2: .*exactly one/],
  [['rules:\n  r:\n    when: Load > 1\n    run: nothing'], /^0.yaml:4: .*no action/],
  [['\nwhere: Name > 3'], /^0.yaml:2: where: .*cannot be evaluated/],
])('places a fault that only the merge of %j shows', (texts, problem) => {
  expect(problemsOf(...texts)).toEqual([expect.stringMatching(problem)])
})

test('only warns about a machine outside the fleet, and about a condition that selects nothing', () => {
  const profiles = profilesOf('where: Name == "b"\nactions: {x: {}}', 'where: Gpsu > 0')
  const { problems, warnings } = planProfiles(profiles, [machine('a'), machine('b', {}, { state: 'not-enrolled' })])
  expect(problems).toEqual([])
  expect(warnings.map(problemText).join()).toMatch(/missing \(on b\).*did you mean `Gpus > 0`/)
})

test('warns about a misspelled name in a repair rule', () => {
  const profiles = profilesOf('sensors: {NfsOk: {run: probe}}\nrules: {a: {when: NfsOx && Load > 1, clear: NfsOk}}')
  expect(planProfiles(profiles, [machine('a')]).warnings).toMatchObject([
    { line: 2, message: expect.stringMatching(/^rules.a.when: .*did you mean `NfsOk`/) },
  ])
})

test('groups machines with the same changes, and shows the changed lines of a text', () => {
  const sources = profilesOf('values: {a: 1, b: 1, t: "x\\ny\\nz\\n"}')
  const next = profilesOf('values: {a: "1", c: {}, t: "x\\nY\\nz\\n"}')
  const machines = [machine('a', {}, { sources }), machine('b', {}, { sources }), machine('c', {}, { sources: next })]
  expect(planLines(planProfiles(next, machines).nodes).join('\n')).toBe(`a, b:
  ~ values.a: 1 -> "1"
  - values.b: 1
  + values.c: {}
  ~ values.t:
      - y
      + Y

same profile: c
2 of 3 machines would change`)
})

const tree = (leaves: unknown[], depth = 2): fc.Arbitrary<object> =>
  fc.dictionary(
    fc.constantFrom('a', 'b', 'constructor'),
    fc.oneof(fc.constantFrom(...leaves), ...(depth > 0 ? [tree(leaves, depth - 1)] : [])),
  )

test('agrees with a plain deep merge if all ranks differ', () => {
  const deepMerge = (low: unknown, high: unknown): unknown => {
    if (!isMap(low) || !isMap(high)) return high
    return { ...low, ...Object.fromEntries(Object.keys(high).map((key) => [key, deepMerge(low[key], high[key])])) }
  }
  const property = fc.property(fc.array(tree([1, 2, [3]]), { minLength: 1, maxLength: 4 }), (trees) => {
    const merged = mergeProfiles(profilesOf(...trees.map((values, priority) => JSON.stringify({ priority, values }))))
    expect(merged.conflicts).toEqual([])
    expect(merged.tree['values']).toEqual(trees.reduce<unknown>(deepMerge, {}))
  })
  fc.assert(property, { numRuns: 50 })
})

test('gives the same tree in any order of files, or else a conflict', () => {
  const documents = fc.array(fc.record({ priority: fc.nat(1), values: tree([1, 2, null]) }), { maxLength: 4 })
  const outcome = (profiles: readonly Profile[]): unknown => {
    const merged = mergeProfiles(profiles)
    return merged.conflicts.length > 0 ? 'conflict' : merged.tree
  }
  const property = fc.property(documents, (all) => {
    const profiles = profilesOf(...all.map((one) => JSON.stringify(one)))
    expect(outcome(profiles.toReversed())).toEqual(outcome(profiles))
  })
  fc.assert(property, { numRuns: 50 })
})

test('decodes only the content that was signed, and limits its size', () => {
  const content = encodeContent(profilesOf('values: {a: 1}'))
  expect(encodeContent(decodeContent(content, hashContent(content)))).toEqual(content)
  expect(() => decodeContent(encodeContent([]), hashContent(content))).toThrow('not the ones that were signed')
  const settings = [{ path: ['values', 'a'], value: 'x'.repeat(2 ** 21), line: 7 }]
  expect(() => encodeContent(profilesOf('values: {}').map((one) => ({ ...one, settings })))).toThrow('at 0.yaml:7')
})
