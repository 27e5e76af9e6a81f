import { generateKeyPairSync } from 'node:crypto'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import {
  expandInputs,
  HashCache,
  LocalSnapshot,
  selectFiles,
  type Selection,
} from '../../../../../aem/data/folders/scan/index.ts'
import { CREDENTIAL_RULES } from '../../../../../aem/data/folders/scan/credentials.ts'
import { folderWith } from '../fixture.ts'

const armored = (kind: string): string => `-----BEGIN ${kind}-----\nbWFkZSB1cA==\n-----END ${kind}-----\n`
const KEY = armored('OPENSSH PRIVATE KEY')
const rsa = generateKeyPairSync('rsa', { modulusLength: 1024 })
const curve = generateKeyPairSync('ec', { namedCurve: 'P-256' })

const filesNamed = (names: string): Record<string, string> =>
  Object.fromEntries(names.split(/\s+/).map((name) => [name, 'made up']))

function select(root: string, ...names: string[]): Promise<Selection> {
  return selectFiles(expandInputs(names.map((name) => ({ name, file: join(root, name) }))))
}

function filesOf({ entries }: Selection): string[] {
  return entries.flatMap(({ type, path }) => (type === 'directory' || path.endsWith('ignore') ? [] : path)).sort()
}

afterEach(() => vi.useRealTimers())

test.each(['.', 'deep'])('credentials stay behind by name or contents, when %s is sent', async (input) => {
  const files = {
    ...filesNamed(`.env .env.local .env.bak .envrc secrets.env id_rsa id_ed25519.old .ssh/config .aws/credentials .netrc
      .pgpass .git-credentials .npmrc .pypirc .kube/config kubeconfig .docker/config.json .azure/msal_token_cache.json
      .config/gcloud/credentials.db .config/rclone/rclone.conf me.keytab .cache/huggingface/token kaggle.json a.p12`),
    'prod.env': 'RATE=1\nAPI_KEY=abc\n',
    '.env.example': KEY,
    'notes.dat': KEY,
    ticket: `roost1-${'a'.repeat(80)}\n`,
    'login.json': `{"ticket":"roost2-login-${'a'.repeat(80)}"}`,
    'both.pem': armored('CERTIFICATE') + armored('RSA PRIVATE KEY'),
    pgp: armored('PGP PRIVATE KEY BLOCK'),
    putty: 'PuTTY-User-Key-File-3: ssh-ed25519\n',
    'project-17.json': '{\n  "type": "service_account",\n  "project_id": "p"\n}',
    'lab.yaml': 'users:\n- user:\n    client-key-data: bWFkZSB1cA==\n',
    kerberos: Buffer.from('\x05\x02\0\0\0\x40\0\x01\0\x07LAB.ORG', 'latin1'),
    pkcs1: rsa.privateKey.export({ type: 'pkcs1', format: 'der' }),
    pkcs8: rsa.privateKey.export({ type: 'pkcs8', format: 'der' }),
    sec1: curve.privateKey.export({ type: 'sec1', format: 'der' }),
    edwards: generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'der' }),
  }
  const root = folderWith({})
  folderWith(files, join(root, 'deep/er'))
  const selection = await select(root, input)
  expect(filesOf(selection)).toEqual([])
  expect(selection.credentials).toHaveLength(Object.keys(files).length)
})

test('files that only resemble credentials are sent', async () => {
  const files = {
    ...filesNamed(`.env.example .env.local.sample .env.template id_rsa.pub talk.key truststore.jks .env/bin/python
      environment.yml .docker/Dockerfile tokenizer/token credentials.py`),
    'params.env': 'RATE=1\nAPI_KEY=$KEY\n',
    'ca.pem': armored('CERTIFICATE'),
    'parse.py': `HEADER = """\n${KEY}"""`,
    public: rsa.publicKey.export({ type: 'spki', format: 'der' }),
  }
  expect(filesOf(await select(folderWith(files), '.'))).toEqual(Object.keys(files).sort())
})

test("a repository's configuration stays behind only if it has a password", async () => {
  const root = folderWith({
    'a/.git/config': '[remote "o"]\nurl = https://me:made-up@example.org/a\n',
    'b/.git/config': '[remote "o"]\nurl = ssh://git@example.org:22/b\n',
  })
  expect((await select(root, 'a', 'b')).credentials).toEqual(['a/.git/config'])
})

test.each([
  ['!.env', ['.env', 'conf/.env']],
  ['!/.env\n!conf/key', ['.env', 'conf/key']],
  ['!**/.aws/credentials', ['.aws/credentials']],
  ['!*\n!conf/\n!conf/*\n!.e*\n!.aws\n!other/key', []],
  ['!.env\n.env', []],
])('.roostignore with %j sends %j', async (lines, sent) => {
  const root = folderWith({ ...filesNamed('.env conf/.env .aws/credentials'), 'conf/key': KEY, '.roostignore': lines })
  expect(filesOf(await select(root, '.'))).toEqual(sent)
})

test('an input sends a credential only by its own name', async () => {
  const root = folderWith({ ...filesNamed('.env conf/.env conf/id_rsa'), 'conf/key': KEY, '.gitignore': '.env' })
  expect(filesOf(await select(root, '.', 'conf', 'conf/*', '.e*'))).toEqual([])
  const selection = await select(root, 'conf/key', 'conf', '.', '.env')
  expect(filesOf(selection)).toEqual(['.env', 'conf/key'])
  expect(selection.credentials).toEqual(['conf/.env', 'conf/id_rsa'])
})

test('a link hides no credential, whichever end has the well-known name', async () => {
  const home = folderWith(filesNamed('.aws/credentials .netrc'))
  const root = folderWith(filesNamed('settings/dev docker/config.json docker/Dockerfile'))
  symlinkSync('settings/dev', join(root, '.env'))
  symlinkSync('docker', join(root, '.docker'))
  symlinkSync(join(home, '.aws'), join(root, 'cloud'))
  symlinkSync(join(home, '.netrc'), join(root, 'login'))
  const { credentials } = await select(root, '.', 'cloud', 'log*')
  expect(credentials.toSorted()).toEqual(['.env', 'cloud/credentials', 'docker/config.json', 'settings/dev'])
  expect((await select(root, 'log*')).credentials).toEqual(['login'])
})

test('the Python SDK has the same rules; running this file with --update copies them', async () => {
  await expect(`${CREDENTIAL_RULES}\n`).toMatchFileSnapshot(
    '../../../../../clients/python/src/roost/executor/credentials.json',
  )
})

test('the hash cache spares a second look at ordinary files, but not at a key that was once named', async () => {
  const root = folderWith({ key: KEY, plain: 'text' })
  const cache = new HashCache(undefined, '')
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 60_000 })
  const first = await select(root, '.', 'key')
  await new LocalSnapshot(cache).take(first)
  expect(first.entries.filter((entry) => entry.type === 'file' && cache.knows(entry))).toMatchObject([
    { path: 'plain' },
  ])
  const second = await selectFiles([{ name: '.', file: root }], { isCleared: (file) => cache.knows(file) })
  expect(second.credentials).toEqual(['key'])
})
