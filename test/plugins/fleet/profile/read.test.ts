import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { mergeProfiles, problemText } from '../../../../plugins/fleet/profile/index.ts'
import { parseProfiles, readDirectory } from '../../../../plugins/fleet/profile/read/index.ts'

const read = (text: string): unknown => mergeProfiles(parseProfiles({ 'a.yaml': text }).profiles).tree

function directoryOf(files: Record<string, string | Buffer>): string {
  const root = mkdtempSync(join(tmpdir(), 'roost-profiles-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), content)
  }
  return root
}

test.each([
  ['files: {/a: {mode: 0644, owner: 0}}', { files: { '/a': { mode: '0644', owner: '0' } } }],
  ['files: {/a: {mode: 755, content: True}}', { files: { '/a': { mode: '755', content: 'True' } } }],
  ['files: {/a: {mode: 0o600, content: no}}', { files: { '/a': { mode: '0600', content: 'no' } } }],
  ['%YAML 1.1\n---\nfiles: {/a: {mode: 0644}}', { files: { '/a': { mode: '0644' } } }],
  ['packages: {a: {version: 1.10}, b: {version: 2}}', { packages: { a: { version: '1.10' }, b: { version: '2' } } }],
  [`packages: {a: {sha256: ${'1'.repeat(64)}}}`, { packages: { a: { sha256: '1'.repeat(64) } } }],
  ['packages:\n- a\n- b', { packages: { a: { state: 'present' }, b: { state: 'present' } } }],
  ['services: {a: {enabled: yes}, b: stopped}', { services: { a: { enabled: true }, b: { state: 'stopped' } } }],
  [
    'settings: {plugins: {aem: {cores: 2.50, gpus: off}}}',
    { settings: { plugins: { aem: { cores: 2.5, gpus: false } } } },
  ],
  [
    'labels: {Site: 1, Country: NO, n: 3, v: [3.9, 3.10]}',
    { labels: { Site: '1', Country: 'NO', n: 3, v: ['3.9', '3.10'] } },
  ],
  ['sensors: {a: {run: [sleep, 1]}}', { sensors: { a: { run: ['sleep', '1'] } } }],
  ['where: true\npriority: 010\nactions: {a: {command: true}}', { actions: { a: { command: 'true' } } }],
  ['values: {a: &a {x: 1, y: 1}, b: {y: 2, <<: *a}}', { values: { a: { x: 1, y: 1 }, b: { x: 1, y: 2 } } }],
  ['values: {a: 1}\n---\npriority: 1\nvalues:\n  # a: 2\n---\n', { values: { a: 1 } }],
  ['# old Mac\rvalues:\r  a: |\r    x\r', { values: { a: 'x\n' } }],
  ['# nothing yet', {}],
])('reads %j as it was meant', (text, tree) => {
  expect(read(text)).toEqual(tree)
})

test('keeps an ambiguous free-form value as text, and says so', () => {
  const { profiles, warnings } = parseProfiles({ 'a.yaml': 'values:\n  a: 1.10\n  b: "1.10"\n  c: 1.5\n  d: no' })
  expect(mergeProfiles(profiles).tree).toEqual({ values: { a: '1.10', b: '1.10', c: 1.5, d: 'no' } })
  expect(warnings.map(problemText)).toEqual([
    'a.yaml:2: values.a: read as the text "1.10"; quote it, or write 1.1 if you mean that',
    'a.yaml:5: values.d: read as the text "no"; quote it, or write false if you mean that',
  ])
})

test.each([
  ['\npakages:\n  a: present', 2, 'did you mean `packages`'],
  ['packages:\n  a:\n    verison: 1', 3, 'did you mean `version`'],
  ['packages:\n  a:\n    verison: null', 3, 'did you mean `version`'],
  ['packages:\n  a: installed', 2, 'did you mean `present`'],
  ['packages:\n  a: 1.10', 2, 'write `{ version: 1.10 }`'],
  ['packages:\n  a: present\n  b:', 3, 'no value'],
  ['packages:\n  - a\n  - b: absent', 3, 'only names'],
  ['packages:\n  - a\n  - b c', 3, 'expected a package name'],
  ['packages:\n  a: present\n  a: absent', 3, 'duplicate key'],
  ['packages:\n\ta: present', 2, 'not tabs'],
  ['values:\n\u00a0\u00a0a: 1', 2, 'ordinary spaces'],
  ['files:\n  /a:\n    mode: 0899', 3, 'octal'],
  ['files:\n  etc/a:\n    content: x', 2, 'starting with /'],
  ['settings:\n  plugins:\n    aem:\n      core: 1', 4, 'did you mean `cores`'],
  ['services:\n  a:\n    watch: [~]', 3, 'expected text'],
  ['actions:\n  a:\n    command: ! grep x y', 3, 'single quotes'],
  ['values:\n  a: {{ b }}', 2, 'no templates'],
  ['values:\n  __proto__: {a: 1}', 2, 'cannot be a key'],
  ['values:\n  a: &a [*a]', 2, 'contains it'],
  ['values:\n<<<<<<< HEAD\n  a: 1\n=======\n  a: 2\n>>>>>>> b', 2, 'merge conflict'],
  ['labels:\n  rack: 1\n  Rack: 2', 3, 'different case'],
  ['values:\n  a:\n    b:\u00a01', 3, 'no-break space'],
  ['values:\n  a:\u00a01\n  b: 1', 2, 'no-break space'],
  ['```yaml\nvalues: {}\n```', 1, 'code fence'],
  ['actions:\n  a:\n    command: [ -e x ] && y', 3, 'single-quote'],
  ['where: "lyon" == Site', 1, 'single-quote'],
  ['- hosts: all', 1, '.roostignore'],
  ['layer: rol', 1, 'did you mean `role`'],
  ['layer: role', 1, 'needs a condition'],
  ['\nwhere:\npackages: [a]', 2, 'expected text'],
  ['\nwhere: !Isolation', 2, 'single quotes'],
  ['\nwhere: Gpus > 0 and Cores = 4', 2, 'did you mean `Gpus > 0 && Cores == 4`'],
  ['where: Load < 1', 1, 'changes while'],
  ['where: member("a", Software)', 1, 'changes while'],
  ['where: random() < 0.5', 1, 'random'],
  ['labels: {done: true}\n---\nwhere: Done isnt true', 3, 'a.yaml:1 sets it'],
])('rejects %j at line %i', (text, line, part) => {
  const error = { code: 'PROFILE_INVALID', file: 'a.yaml', line, message: expect.stringContaining(part) }
  expect(() => read(text)).toThrow(expect.objectContaining(error))
})

test('reports the problems of all files at once', () => {
  expect(() => parseProfiles({ 'a.yaml': 'x: 1\ny: 1', 'b.yaml': '[' })).toThrow(/a.yaml:1.*\na.yaml:2.*\nb.yaml:1/)
})

test('reads a git checkout, and takes layers and conditions from its folders', async () => {
  const text = 'values:\r\n  a: café\r\n'
  const root = directoryOf({
    '.github/ci.yml': 'on: push',
    '.roostignore': 'vendor/\r\n',
    'vendor/other.yaml': '- 1',
    'c.yaml': '',
    'a.yaml~': '[',
    'b.yaml.txt': text,
    'all.YML': `\ufeff${text}`,
    'machines/lab.1.yaml': Buffer.from(`\ufeff${text}`, 'utf16le'),
    'sites/lyon/nfs.yaml': text,
    'sites/lyon/roles/gpu.yaml': `where: Gpus > 0\n${text}`,
  })
  symlinkSync('..', join(root, 'sites/loop'))
  const { profiles, warnings } = await readDirectory(root)
  expect(profiles.map(({ layer, where, settings }) => [layer, where, settings[0]?.value])).toEqual([
    ['grid', 'true', 'café'],
    ['machine', 'Name == "lab.1"', 'café'],
    ['site', 'Site == "lyon"', 'café'],
    ['role', 'Site == "lyon" && (Gpus > 0)', 'café'],
  ])
  expect(warnings).toMatchObject([{ file: 'b.yaml.txt' }, { file: 'c.yaml', message: 'the file is empty' }])
})

test('refuses an empty directory, a single file, a broken link and text in another encoding', async () => {
  await expect(readDirectory(directoryOf({}))).rejects.toThrow('no .yaml')
  const root = directoryOf({ 'a.yaml': Buffer.from('# e\nvalues:\n  a: é', 'latin1') })
  await expect(readDirectory(root)).rejects.toThrow('a.yaml:3: this line is not valid UTF-8')
  await expect(readDirectory(join(root, 'a.yaml'))).rejects.toThrow('not a directory')
  symlinkSync('gone', join(root, 'roles'))
  await expect(readDirectory(root)).rejects.toThrow('roles: it does not exist')
})
