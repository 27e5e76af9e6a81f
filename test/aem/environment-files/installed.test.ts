import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { archiveOf, captureEnvironment, editableInputs } from '../../../aem/environment-files/index.ts'
import { folderWith } from '../data/folders/fixture.ts'

const SITE = 'lib/python3.12/site-packages'

function installed(prefix: string, name: string, version: string, files = {}, origin = {}): Record<string, string> {
  const info = `${name}-${version}.dist-info`
  const all = {
    ...files,
    [`${info}/METADATA`]: `Name: ${name}\nVersion: ${version}\n`,
    [`${info}/direct_url.json`]: JSON.stringify(origin),
  }
  const record = {
    [`${info}/RECORD`]: Object.keys(all)
      .map((path) => `${path},,\r\n`)
      .join(''),
  }
  return Object.fromEntries(
    Object.entries({ ...all, ...record }).map(([path, text]) => [`${prefix}/${SITE}/${path}`, text]),
  )
}

async function capture(home: string, env = {}, { reference = 'venv:v', secrets = [] as string[] } = {}) {
  const captured = await captureEnvironment(reference, { directory: home, env: { HOME: home, ...env }, secrets })
  const { text } = captured.files.get(captured.main) as { text: string }
  return { ...captured, text, archive: (await buffer(archiveOf(captured))).toString('latin1') }
}

const VENV = { 'v/pyvenv.cfg': '', ...installed('v', 'NumPy', '2.1.0', { 'numpy/__init__.py': '' }) }

test('pins the packages from an index, and sends the others without their origin', async () => {
  const home = folderWith({
    ...VENV,
    ...installed('v', 'own', '1', { 'own.py': 'OWN CODE' }, { url: 'https://me:hunter2@git.example.org/own' }),
    ...installed('v', 'shelf', '3'),
    ...installed('v', 'torch', '2.5.1+cu121'),
    'links/shelf-3.tar.gz': '',
    'links/shelf-3.1.tar.gz': '',
  })
  const env = { VIRTUAL_ENV: join(home, 'v'), PIP_FIND_LINKS: 'links' }
  const { text, archive, notes, files } = await capture(home, env, { reference: 'active' })
  expect(text.trim().split('\n')).toEqual([
    'numpy==2.1.0',
    './wheels/own-1-py3-none-any.whl',
    './links/shelf-3.tar.gz',
    expect.stringMatching(/^--find-links .*\/cu121\/torch\/$/),
    'torch==2.5.1+cu121',
  ])
  expect([notes, files.get('/.python-version')]).toEqual([[], { text: '3.12\n' }])
  expect(archive).toContain('OWN CODE')
  expect(archive).not.toContain('hunter2')
})

test.each([
  'https://me:hunter2@example.org/simple',
  'https://me@lab:a/hunter2@example.org/simple',
  'https://example.org/simple?token=hunter2',
  'https://example.org/t/hunter2/simple',
  'https://example.org/hunter2hunter2hunter2/simple',
])('keeps the credentials of %s out of the archive and the notes', async (url) => {
  const home = folderWith({ ...VENV, 'v/pip.conf': `\uFEFF[global]\r\nextra-index-url =\r\n  ${url}\r\ntimeout = 1` })
  const open = await capture(home)
  expect(open.text).toBe('--extra-index-url https://example.org/simple\nnumpy==2.1.0\n')
  expect(open.notes).toEqual([expect.stringContaining('--secret INDEX_EXAMPLE_ORG')])
  const secret = await capture(home, { MINE: url }, { secrets: ['MINE'] })
  expect(secret).toMatchObject({ text: '--extra-index-url ${MINE}\nnumpy==2.1.0\n', variables: ['MINE'], notes: [] })
  expect(open.archive + open.notes + secret.archive).not.toContain('hunter2')
})

function captureWithIndex(url: string, secrets: string[] = []) {
  const home = folderWith({ ...VENV, 'requirements.txt': `--index-url ${url}\n`, 'i/numpy/numpy-2.1.0.tar.gz': '' })
  const env = { OPEN: 'https://example.org', LOGIN: 'https://me:hunter2@example.org', TOKEN: 'hunter2', LOCAL: 'i' }
  return capture(home, env, { secrets })
}

test.each<[string, string[], string, string?]>([
  ['"${OPEN}/simple"', [], 'https://example.org/simple'],
  ['${LOGIN}', [], 'https://example.org', 'LOGIN'],
  ['${LOGIN}', ['LOGIN'], '${LOGIN}'],
  ['https://me:${TOKEN}@example.org', ['TOKEN'], 'https://me:${TOKEN}@example.org'],
  ['https://me:${TOKEN}@example.org', [], 'https://example.org', 'TOKEN'],
  ['https://me:hunter2@example.org/${TOKEN}', ['TOKEN'], 'https://example.org/${TOKEN}', 'INDEX_EXAMPLE_ORG'],
])('sends the index %s, with the secrets %j, as %s', async (url, secrets, sent, suggested) => {
  const { text, variables, notes, archive } = await captureWithIndex(url, secrets)
  expect([text, variables]).toEqual([`--index-url ${sent}\nnumpy==2.1.0\n`, secrets])
  expect(notes).toEqual(suggested ? [expect.stringContaining(`--secret ${suggested}`)] : [])
  expect(archive + notes).not.toContain('hunter2')
})

test('finds a local index through a variable, and refuses an index that nodes could not find', async () => {
  expect((await captureWithIndex('${LOCAL}')).text).toBe('./links/numpy-2.1.0.tar.gz\n')
  await expect(captureWithIndex('${TYPO}')).rejects.toThrow('${TYPO}, which is not set')
  await expect(captureWithIndex('${OPEN}/${TOKEN}')).rejects.toThrow('${TOKEN}, which is not sent')
})

test("sends an editable package's code with the job, so that an edit does not change the environment", async () => {
  const names = ['app/__init__.py', 'app/table.csv', 'app/_version.py', 'app/x.log', 'data/big', '.env']
  const home = folderWith({
    ...VENV,
    ...Object.fromEntries(names.map((name) => [`p/${name}`, ''])),
    'p/.gitignore': '_version.py\n*.log',
  })
  const finder = { '__editable___app_finder.py': `MAPPING: dict[str, str] = {'app': '${home}/p/app'}` }
  folderWith(installed('v', 'app', '1', finder, { url: `file://${home}/p`, dir_info: { editable: true } }), home)
  const { archive, editables } = await capture(home)
  folderWith({ 'p/app/__init__.py': 'edited' }, home)
  expect((await capture(home)).archive).toBe(archive)
  const sent = async (folder?: string) => (await editableInputs(editables[0]!, folder, [])).map(({ name }) => name)
  expect(await sent(home)).toEqual(['p/app/_version.py'])
  expect(await sent()).toEqual(names.slice(0, 3).map((name) => `.roost-packages/app/${name}`))
})

test('finds a conda environment by name, and pins its builds and what pip added', async () => {
  const prefix = 'miniforge3/envs/ml'
  const url = 'https://example.org/t/hunter2/lab/noarch/six-1.16-py_0.conda'
  const six = { name: 'six', version: '1.16', build: 'py_0', url, files: [`${SITE}/six-1.16.dist-info/METADATA`] }
  const home = folderWith({
    [`${prefix}/conda-meta/six.json`]: JSON.stringify(six),
    ...installed(prefix, 'six', '1.16'),
    ...installed(prefix, 'tqdm', '4'),
  })
  expect(parse((await capture(home, {}, { reference: 'conda:ml' })).text)).toEqual({
    channels: ['https://example.org/lab', 'nodefaults'],
    dependencies: ['six==1.16=py_0', { pip: ['tqdm==4'] }],
  })
  await expect(capture(home, {}, { reference: 'conda:lm' })).rejects.toMatchObject({
    hint: expect.stringContaining('it has ml'),
  })
  await expect(capture(home, {}, { reference: 'active' })).rejects.toThrow('no venv or conda environment is active')
  await expect(capture(home)).rejects.toThrow('is not a venv')
})

test('reports a local index whose packages are not sent', async () => {
  const home = folderWith({ ...VENV, 'simple/numpy/index.html': '', 'other/six/index.html': '' })
  const indexes = ['simple', 'other'].map((name) => `[[index]]\nurl = "file://${home}/${name}"\n`)
  folderWith({ '.config/uv/uv.toml': indexes.join('') }, home)
  expect((await capture(home)).notes).toEqual([expect.stringMatching(/\/simple is not sent.* for numpy;/)])
})
