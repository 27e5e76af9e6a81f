import { closeSync, constants, openSync, readSync } from 'node:fs'
import { diskPath } from '../index.ts'

/** How much of a file is examined. A key may follow a chain of certificates. */
const HEAD_BYTES = 16 * 1024

/** A file matches if it meets every condition that is given. */
interface Credential {
  /** Matches the end of the absolute path, from the start of a name and whatever the case. */
  readonly path?: RegExp
  /** Matches the first bytes, read as Latin-1. */
  readonly head?: RegExp
}

/* oxlint-disable no-control-regex -- some keys are binary */
/** The files that a job gets only if the user names them. */
const CREDENTIALS: readonly Credential[] = [
  // Variables
  { path: /\.env([._-][^/]*)?|\.envrc|\.flaskenv|\.Renviron|\.secrets?|\.?(secrets?|credentials?)\.env/ },
  { path: /[^/]+\.env/, head: /^[^#\n=]*(_KEY|APIKEY|TOKEN|SECRET|PASSW(OR)?D)\w*\s*=[ \t"']*[^\s"'$]/im },
  { path: /\.streamlit\/secrets\.toml|\.dev\.vars|config\/(master|credentials\/\w+)\.key/ },
  // Directories of keys and logins
  { path: /\.(ssh|aws|gnupg|kube|oci|password-store)\/.+|\.config\/gcloud\/.+|\.local\/share\/keyrings\/.+/ },
  // Private keys and key stores
  { path: /id_(rsa|dsa|ecdsa|ed25519)(_sk)?|ssh_host_\w+_key|secring\.gpg|x509up_u\d+|munge\.key/ },
  { path: /[^/]+\.(ppk|p12|pfx|kdbx)|(?![^/]*trust)[^/]*\.(jks|keystore)|[^/]*\.keytab|krb5cc_\w+/ },
  { head: /^(\xEF\xBB\xBF)?\s*(-----BEGIN [A-Z\d ]*PRIVATE KEY|---- BEGIN SSH2 [A-Z ]*PRIVATE KEY)/ },
  { head: /^(PuTTY-User-Key-File-\d|SSH PRIVATE KEY FILE FORMAT|(#.*\n){0,4}AGE-SECRET-KEY-1)/ },
  // A key after certificates or comments. Source code and prose that quote one are not key files.
  {
    path: /[^/.]+|[^/]+\.(pem|key|crt|cer|cert|asc|txt|ovpn)/,
    head: /\n-----BEGIN [A-Z\d ]*PRIVATE KEY( BLOCK)?-----\r?\n/,
  },
  // DER: PKCS #8, then RSA and DSA, then elliptic curves
  { head: /^0(\x82..|\x81.|[^\x80-\xFF])\x02\x01\x000.\x06.(\*\x86H[\x86\xCE]|\+e[n-q])/s },
  { head: /^0\x82..\x02\x01\x00\x02(\x81\x81|\x82[\x01\x02][\x01\x81])\x00/s },
  { head: /^0(\x81.|[^\x80-\xFF])\x02\x01\x01\x04( .{32}|0.{48}|B.{66})\xA0.\x06/s },
  // Binary OpenPGP secret keys, then Kerberos keytabs, whose first entry starts with a realm
  { head: /^(\x94.|\x95..)\x04.{4}(\x01[\x04\x08\x0C\x10]\x00|\x11[\x04\x08\x0C]\x00|[\x13\x16].[*+])/s },
  { head: /^\x05\x02\x00\x00..\x00[\x01-\x04]\x00.[\w.-]{3}/s },
  // roost's own invitations and login tickets, also as `--json` prints them
  { head: /^(\s*\{\s*"ticket":)?\s*"?roost(1|2-login)-[\w-]{40}/ },
  // Logins to servers, databases and package registries
  { path: /[._]netrc|\.authinfo|\.pgpass|pgpass\.conf|\.my(login)?\.cnf|\.smbcredentials|\.vault[-_](token|pass\w*)/ },
  { path: /\.git-credentials|\.config\/git\/credentials|\.config\/gh\/hosts\.yml|\.config\/glab-cli\/config\.yml/ },
  { path: /\.git\/(modules\/.+\/)?config/, head: /:\/\/([^\s/@:]*:[^\s/@]+|gh\w_\w+)@|extraheader *= *authorization/i },
  { path: /\.npmrc|\.pypirc|\.(cargo|gem)\/credentials(\.toml)?|pypoetry\/auth\.toml|\.?composer\/auth\.json/ },
  { path: /\.yarnrc\.yml|\.m2\/settings\.xml|\.gradle\/gradle\.properties/, head: /AuthToken|password/i },
  // Clusters, clouds and storage
  { path: /kubeconfig(\.ya?ml)?|[^/]+\.kubeconfig|\.docker\/config\.json|\.dockercfg|containers\/auth\.json/ },
  { path: /[^/.]+|[^/]+\.(ya?ml|conf)/, head: /^ +client-key-data: *["']?[\w+/]{8}/m },
  { path: /\.azure\/(accessTokens\.json|msal_[^/]+|service_principal_entries\.\w+)/ },
  { path: /\.?rclone\.conf|\.s3cfg|\.boto|\.passwd-s3fs|\.mc\/config\.json|\.dvc\/config\.local|\.databrickscfg/ },
  { path: /\.terraformrc|credentials\.tfrc\.json|[^/]+\.tfstate|application_default_credentials\.json/ },
  { path: /[^/.]+|[^/]+\.(ini|cfg|conf|txt)/, head: /^\[.+\]\s*\n(.*\n){0,8}aws_secret_access_key *= *\S/i },
  { path: /client_secret[^/]*\.json|[^/]*service[-_]?account[-_]?key[^/]*\.json/ },
  { head: /^\s*\{[^{[]*("type"\s*:\s*"(service_account|authorized_user)"|"private_key"\s*:\s*"-----BEGIN)/ },
  // Services for models and data sets
  { path: /\.?huggingface\/(token|stored_tokens)|\.?hf_token|kaggle\.json|\.kaggle\/access_token/ },
  { path: /\.cdsapirc|\.modal\.toml|\.comet\.config|\.synapseConfig/ },
  { head: /^hf_[A-Za-z\d]{30,}\s*$/ },
]
/* oxlint-enable no-control-regex */

/** The names of files that show what to fill in, and of public keys. Only their contents can make them credentials. */
const HARMLESS = /[._-](example|sample|template|tmpl|tpl|dist|defaults?|schema)(\.\w+)?$|\.pub$/i
/** What editors, people and roost add to the name of a copy. */
const COPY_SUFFIX = /(~|\.(bak|backup|old|orig|save|roost-[\w-]+))*/

const BY_NAME = endingWith(CREDENTIALS.flatMap(({ path, head }) => (path && !head ? path : [])))
const BY_HEAD = CREDENTIALS.flatMap(({ path, head }) => (head ? { path: path && endingWith([path]), head } : []))
const headBuffer = Buffer.alloc(HEAD_BYTES)

/** The rules as JSON, with Python's inline flags. The Python SDK has a copy, and the hash cache is named after them. */
export const CREDENTIAL_RULES = JSON.stringify(
  { headBytes: HEAD_BYTES, harmless: HARMLESS, byName: BY_NAME, byHead: BY_HEAD },
  (_, value: unknown) => (value instanceof RegExp ? `(?a${value.flags})${value.source}` : value),
  2,
)

/** Returns whether a regular file is a credential, by its name or its contents. */
export function isCredential(file: string): boolean {
  return hasCredentialName(file) || hasCredentialContent(file)
}

/** Returns whether a path is that of a well-known credential file. */
export function hasCredentialName(path: string): boolean {
  return BY_NAME.test(path) && !HARMLESS.test(path)
}

/** Returns whether a file's first bytes show a private key or another credential. A file that has vanished has none. */
export function hasCredentialContent(file: string): boolean {
  const text = readHead(file)
  return BY_HEAD.some(({ path, head }) => (!path || (path.test(file) && !HARMLESS.test(file))) && head.test(text))
}

function endingWith(paths: readonly RegExp[]): RegExp {
  return new RegExp(`(?:^|/)(?:${paths.map(({ source }) => source).join('|')})${COPY_SUFFIX.source}$`, 'is')
}

function readHead(file: string): string {
  let fd: number | undefined
  try {
    // O_NONBLOCK guards against a file that was replaced by a named pipe.
    fd = openSync(diskPath(file), constants.O_RDONLY | constants.O_NONBLOCK)
    return headBuffer.toString('latin1', 0, readSync(fd, headBuffer))
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return ''
    throw thrown
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}
