import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { captureEnvironment, collectEnvironmentFiles } from '../../../aem/environment-files/index.ts'
import { pytorchPageOf } from '../../../aem/environment-files/pytorch.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { writeTree } from '../execution/layout.ts'

/** Collects the first file of a tree, and returns the variables that its build would add to the owner's. */
async function buildOf(tree: Readonly<Record<string, string>>, env: Readonly<Record<string, string>> = {}) {
  const root = writeTree(temporaryDirectory(), tree)
  const { files, notes, variables } = await collectEnvironmentFiles(join(root, Object.keys(tree)[0]!))
  const textOf = (name: string): string => (files.get(join(root, name)) as { text: string } | undefined)?.text ?? ''
  const script = `set -e\n${textOf('.roost-build-settings')}\nexec /usr/bin/env`
  const lines = execFileSync('/bin/sh', ['-c', script], { env, encoding: 'utf8' }).match(/^(UV|PIP)_.*/gm) ?? []
  const settings = Object.fromEntries(lines.map((line) => line.split(/=(.*)/, 2)))
  return {
    settings,
    notes,
    variables,
    constraints: textOf('.roost-constraints.txt'),
    requirements: textOf('.roost-requirements.txt'),
  }
}

test.each([
  ['torch', '2.5.1+cu124', '', 'cu124/torch/'],
  ['torchvision', '0.20.1+rocm6.2', '', 'rocm6.2/torchvision/'],
  ['torch', '2.8.0.dev20250401+cu128', '', 'nightly/cu128/torch/'],
  ['pytorch_triton_rocm', '3.1.0', '2.5.1+rocm6.2', 'rocm6.2/pytorch-triton-rocm/'],
  ['pytorch-triton', '3.3.0+git96316ce5', '2.8.0.dev20250401+cu128', 'nightly/cu128/pytorch-triton/'],
  ['torch', '2.5.1', '', undefined],
  ['triton', '3.1.0', '2.5.1+cu124', undefined],
])("finds %s %s beside torch %j on PyTorch's site at %s", (name, version, torch, page) => {
  const all = torch ? [{ name: 'torch', version: torch }] : []
  expect(pytorchPageOf({ name, version }, all)).toBe(page && `https://download.pytorch.org/whl/${page}`)
})

test("adds PyTorch's pages to the owner's links, unless some file names its own sources", async () => {
  const tree = { 'requirements.txt': '-r gpu.txt', 'gpu.txt': 'torch == 2.5.1+cu124 ; os_name == "posix"' }
  expect(await buildOf(tree, { UV_FIND_LINKS: '/srv/wheels' })).toMatchObject({
    settings: { UV_FIND_LINKS: '/srv/wheels,https://download.pytorch.org/whl/cu124/torch/' },
    variables: [],
  })
  expect((await buildOf({ ...tree, 'requirements.txt': '-i https://a.test\n-r gpu.txt' })).settings).toEqual({})
})

test("translates pip's options, keeps their values as text, and yields to the user's and the owner's strategy", async () => {
  const tree = { 'requirements.txt': "--extra-index-url https://a.test\n--pre\n--trusted-host $(false)'\na" }
  expect((await buildOf(tree)).settings).toEqual({
    UV_INDEX_STRATEGY: 'unsafe-best-match',
    UV_PRERELEASE: 'allow',
    UV_INSECURE_HOST: "$(false)'",
  })
  expect((await buildOf(tree, { UV_INDEX_STRATEGY: 'first-index' })).settings.UV_INDEX_STRATEGY).toBe('first-index')
  const chosen = await buildOf({ ...tree, 'uv.toml': 'index-strategy = "first-index"' })
  expect(chosen.settings).not.toHaveProperty('UV_INDEX_STRATEGY')
})

test('obeys poetry.lock, and names what it cannot pin', async () => {
  const lock = [
    'name = "a"\nversion = "1"\n[package.source]\ntype = "legacy"\nurl = "https://a.test/simple"',
    `name = "b"\nversion = "1"\nmarkers = 'python_version < "3.11"'`,
    `name = "b"\nversion = "2"\nmarkers = { main = 'python_version >= "3.11"' }`,
    'name = "c"\nversion = "1"',
    'name = "c"\nversion = "2"',
    'name = "d"\nversion = "1"\n[package.source]\ntype = "git"\nurl = "https://a.test/d.git"',
  ]
  const tree = { 'pyproject.toml': '[project]', 'poetry.lock': lock.map((one) => `[[package]]\n${one}\n`).join('') }
  expect(await buildOf(tree)).toMatchObject({
    constraints: 'a==1\nb==1 ; (python_version < "3.11")\nb==2 ; (python_version >= "3.11")\n',
    settings: { UV_CONSTRAINT: '.roost-constraints.txt', UV_INDEX: 'https://a.test/simple' },
    notes: [expect.stringContaining('not obeyed for c, d')],
  })
  await expect(buildOf({ ...tree, 'poetry.lock': '<<<<<<< HEAD' })).rejects.toThrow('poetry.lock:1')
})

const POETRY = '[tool.poetry.dependencies]\n'

test.each([
  ['"^1.2.3"', 'a>=1.2.3,<2'],
  ['"^0.2.3"', 'a>=0.2.3,<0.3'],
  ['"^0.0"', 'a>=0.0,<0.1'],
  ['"~1.2.3"', 'a>=1.2.3,<1.3'],
  ['"~1"', 'a>=1,<2'],
  ['"1.*"', 'a==1.*'],
  ['"*"', 'a'],
  ['">= 1.2 < 1.5, != 1.3"', 'a>=1.2,<1.5,!=1.3'],
  ['"^1 || ^3"', 'a>=3,<4'],
  ['{ version = "1", optional = true }', ''],
  ['{ version = "1", extras = ["b", "c"], platform = "win32" }', 'a[b,c]==1 ; (sys_platform == "win32")'],
  [
    '[{ version = "1", python = "<=3.9" }, { version = "2", python = "3.10" }]',
    'a==1 ; (python_full_version < "3.10")\na==2 ; (python_full_version == "3.10.*")',
  ],
  [
    '{ git = "git@a.test:b/a.git", tag = "v1", subdirectory = "c" }',
    'a @ git+ssh://git@a.test/b/a.git@v1#subdirectory=c',
  ],
  ['{ url = "https://a.test/a.whl" }', 'a @ https://a.test/a.whl'],
])("translates Poetry's dependency %s", async (value, lines) => {
  expect((await buildOf({ 'pyproject.toml': `${POETRY}a = ${value}` })).requirements).toBe(`${lines}\n`)
})

test('asks for the Python that Poetry allows, unless the project has chosen one', async () => {
  const tree = { 'pyproject.toml': `${POETRY}python = "~3.8"` }
  expect((await buildOf(tree)).settings).toEqual({ UV_PYTHON: '>=3.8,<3.9' })
  expect((await buildOf({ ...tree, '.python-version': '3.8.2' })).settings).toEqual({})
  const either = { 'pyproject.toml': `${POETRY}python = "~3.8 || ^3.12"` }
  expect((await buildOf(either, { tool: 'true' })).settings).toEqual({ UV_PYTHON: '>=3.8,<3.9' })
  expect((await buildOf(either, { tool: 'false' })).settings).toEqual({ UV_PYTHON: '>=3.12,<4' })
  await expect(buildOf({ 'pyproject.toml': `${POETRY}python = "new"` })).rejects.toThrow(/pyproject.toml: .*`new`/)
})

test.each([
  ['pyproject.toml', '[project]', 'pixi.lock'],
  ['pyproject.toml', '[project]', 'pdm.lock'],
  ['environment.yml', 'dependencies: [a]', 'conda-lock.yml'],
])('%s (%j) is refused beside %s', (main, text, lock) =>
  expect(buildOf({ [main]: text, [lock]: '' })).rejects.toThrow(new RegExp(`cannot install the versions in .*${lock}`)),
)

test.each([
  ['requirements.txt', 'a', 'Pipfile.lock'],
  ['requirements.txt', 'a', 'poetry.lock'],
])('%s (%j) warns about %s', async (main, text, lock) => {
  expect((await buildOf({ [main]: text, [lock]: '' })).notes).toEqual([expect.stringContaining(`${lock} is ignored`)])
})

test("a capture sends compiled packages, uses Poetry's indexes and names the user's activation scripts", async () => {
  const site = 'env/lib/python3.12/site-packages'
  const installed = (name: string, platform: string) => ({
    [`${site}/${name}-1.dist-info/METADATA`]: `Name: ${name}\nVersion: 1\n`,
    [`${site}/${name}-1.dist-info/WHEEL`]: `Tag: cp312-cp312-${platform}\n`,
  })
  const directory = writeTree(temporaryDirectory(), {
    ...installed('built', 'linux_x86_64'),
    ...installed('fetched', 'manylinux2014_x86_64'),
    'env/conda-meta/a.json': '{"name":"a","version":"1","build":"0","files":["etc/conda/activate.d/a.sh"]}',
    'env/etc/conda/activate.d/a.sh': '',
    'env/etc/conda/activate.d/mine.sh': '',
    'pyproject.toml': '[[tool.poetry.source]]\nname = "lab"\nurl = "https://a.test/simple"',
  })
  const env = { HOME: directory, CONDA_PREFIX: join(directory, 'env') }
  const { files, main, notes } = await captureEnvironment('active', { directory, env, secrets: [] })
  expect(files.get(main)).toEqual({
    text: expect.stringMatching(/--extra-index-url https:..a.test[^]*wheels.built-1-cp312[^]*fetched==1/),
  })
  expect(notes).toEqual([expect.stringContaining('activate.d/mine.sh is not sent')])
})
