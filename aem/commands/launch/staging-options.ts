import { spawnSync } from 'node:child_process'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, type Plain } from '../../../overlay/index.ts'
import {
  FTP_URL,
  mergeFields,
  readDescription,
  serverOf,
  SFTP_URL,
  stagingUrlsOf,
  uriMapping,
  type JobFields,
  type UriMap,
} from '../../protocol/index.ts'

export interface StagingOptions {
  readonly mapUri?: readonly string[]
  readonly login?: readonly string[]
}

/** Parses `--map-uri FROM=TO`. TO may be a local directory, and both may be bare schemes, as in `gsiftp=sftp`. */
export function uriMapOf({ mapUri = [] }: StagingOptions): UriMap {
  return mapUri.map((text) => {
    // FROM can contain `=`, as in `srm://host/manager?SFN=/data/`.
    const [, from, to] = /^(.+)=(.+)$/.exec(text) ?? []
    if (from === undefined || to === undefined)
      throw new RoostError('USAGE', '--map-uri expects FROM=TO', {
        hint: 'for example, `--map-uri gsiftp://old.example/data/=home:/data/`',
      })
    return uriMapping(from, to, (directory) => pathToFileURL(directory.replace(/^~(?=\/|$)/, homedir())).href)
  })
}

/**
 * Completes a job's `stage.logins`: applies `--login`, lists the secrets, and pins each SFTP server to its host keys in
 * the user's `known_hosts`. Throws `USAGE` if a worker could not log in.
 */
export function withLogins(raw: Plain, { login: flags = [] }: StagingOptions): Plain {
  let fields = raw as JobFields
  const add = (server: string, login: JobFields): void => {
    fields = mergeFields(fields, { stage: { logins: { [server]: login } } })
  }
  for (const flag of flags) {
    const [, user, server, secret] = /^(?:([^=]+)@)?([^=@/]+)=([A-Za-z_]\w*)$/.exec(flag) ?? []
    if (server === undefined || secret === undefined)
      throw new RoostError('USAGE', '--login expects [USER@]HOST[:PORT]=VARIABLE', {
        hint: 'give the name of a variable that holds the password or key, not its value',
      })
    add(server.toLowerCase(), { secret, ...(user !== undefined && { user }) })
  }
  const description = readDescription(fields)
  const logins = new Map(Object.entries(description.stage.logins ?? {}))
  for (const [server, url] of new Map(stagingUrlsOf(description).map((one) => [serverOf(one), one]))) {
    const login = logins.get(server)
    const needsLogin = SFTP_URL.test(url) || (FTP_URL.test(url) && /^ftp:\/\/(?!(anonymous|ftp)@)[^/]*@/i.test(url))
    if (!login && !needsLogin) continue
    if (!login || (login.user === undefined && !/\/\/[^/]*@/.test(url)))
      throw new RoostError('USAGE', `the job needs ${login ? 'a user name' : 'its own login'} for ${server}`, {
        hint: `export a ${SFTP_URL.test(url) ? 'private key or ' : ''}password as KEY, and add \`--login USER@${server}=KEY\``,
      })
    fields = mergeFields(fields, { secrets: [login.secret] })
    if (SFTP_URL.test(url) && !login.hostKeys) add(server, { ...login, 'host-keys': knownHostKeys(server) })
  }
  return fields
}

/** For a dry run: warns about whatever would make `withLogins` fail. */
export function warnAboutLogins({ output }: CommandContext, raw: Plain, options: StagingOptions): void {
  try {
    withLogins(raw, options)
  } catch (thrown) {
    const { message, hint } = asRoostError(thrown)
    output.progress(`${message}; ${hint}`, 'warning')
  }
}

function knownHostKeys(server: string): string[] {
  const [, host = '', port = '22'] = /^\[?(.*?)\]?(?::(\d+))?$/.exec(server) ?? []
  const name = port === '22' ? host : `[${host}]:${port}`
  const keys = [join(homedir(), '.ssh/known_hosts'), '/etc/ssh/ssh_known_hosts'].flatMap((file) => {
    const { stdout } = spawnSync('ssh-keygen', ['-F', name, '-f', file], { encoding: 'utf8' })
    return Array.from((stdout ?? '').matchAll(/^[^#@\s]\S* (\S+ \S+)/gm), ([, key = '']) => key)
  })
  if (keys.length > 0) return [...new Set(keys)]
  throw new RoostError('USAGE', `the SSH host key of ${server} is not known`, {
    hint: `connect once with \`sftp -P ${port} ${host}\`, or set \`host-keys\` in \`stage.logins\``,
  })
}
