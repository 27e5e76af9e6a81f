import { oneLine } from '../../../../lib/terminal/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import type { LdapEntry, LdapSearch } from './ldapsearch.ts'
import type { SyncFile } from './sync-file.ts'

interface LdapUser {
  readonly login: string
  /** The ids of the members that the user is said to be. Empty for someone who does not use the grid. */
  readonly memberIds: readonly string[]
}

export interface LdapGroup {
  readonly users: readonly LdapUser[]
  /** The logins and names that the group lists, but whose entries are deleted or unreadable. */
  readonly missing: readonly string[]
}

/** The most entries to read one by one for a group: nested groups, and users outside the base. */
const LOOKUPS_COUNT_MAX = 1_000

/** The users of a directory, and the groups that they are in. Logins and names are compared without regard to case. */
export class LdapDirectory {
  readonly #file: SyncFile
  readonly #search: LdapSearch
  readonly #listed: ReadonlyMap<string, [login: string, id: string][]>
  readonly #byName = new Map<string, LdapEntry>()
  readonly #byLogin = new Map<string, LdapEntry[]>()

  private constructor(file: SyncFile, search: LdapSearch) {
    this.#file = file
    this.#search = search
    this.#listed = Map.groupBy(Object.entries(file.users ?? {}), ([login]) => login.toLowerCase())
  }

  /** Reads all users below the base. Throws `LDAP_FAILED` if there are none, or the reply is not whole. */
  static async read(file: SyncFile, search: LdapSearch): Promise<LdapDirectory> {
    const { base, 'login-attribute': loginAttribute } = file
    const directory = new LdapDirectory(file, search)
    const filter = `(${loginAttribute}=*)`
    const entries = await search({ base, scope: 'sub', filter, attributes: directory.#userAttributes })
    for (const entry of entries) directory.#add(entry)
    if (directory.#byLogin.size > 0) return directory
    throw new RoostError('LDAP_FAILED', `${base} has no readable entry with the attribute ${loginAttribute}`, {
      hint: 'check `base`, `login-attribute`, and what `bind-dn` may read',
    })
  }

  /** Reads a group with the groups nested in it. Throws `LDAP_FAILED` if it is not there, or a reply is not whole. */
  async group(name: string): Promise<LdapGroup> {
    const users = new Set<LdapEntry>()
    const missing = new Set<string>()
    // The iteration also visits the names that it adds.
    const names = new Map([[name.toLowerCase(), name]])
    let lookupsCount = 0
    for (const [key, dn] of names) {
      const known = this.#byName.get(key)
      if (!known) lookupsCount++
      if (lookupsCount > LOOKUPS_COUNT_MAX)
        throw failure(`${name} lists over ${LOOKUPS_COUNT_MAX} entries that are not users below \`base\``)
      const entry = known ?? (await this.#lookUp(dn))
      const isGroup = entry !== undefined && isGroupEntry(entry)
      if (dn === name && !isGroup) throw failure(`${name} is not a group, does not exist, or is unreadable`)
      if (entry && isGroup) {
        if (dn !== name && hidesMembers(entry)) missing.add(dn)
        for (const member of membersOf(entry))
          if (!names.has(member.toLowerCase())) names.set(member.toLowerCase(), member)
        for (const login of entry.get('memberuid') ?? []) {
          const user = this.#withLogin(login)
          if (user) users.add(user)
          else missing.add(login)
        }
      } else if (entry && this.#loginsOf(entry).length > 0) users.add(entry)
      else missing.add(dn)
    }
    return { users: [...users].map((entry) => this.#userOf(entry)), missing: [...missing] }
  }

  get #userAttributes(): string[] {
    const { 'login-attribute': login, 'id-attribute': id } = this.#file
    return ['objectClass', login, ...(id === undefined ? [] : [id])]
  }

  #add(entry: LdapEntry): void {
    // Active Directory's groups have logins too.
    if (isGroupEntry(entry)) return
    this.#byName.set(nameOf(entry), entry)
    for (const login of this.#loginsOf(entry)) this.#byLogin.set(login, [...(this.#byLogin.get(login) ?? []), entry])
  }

  async #lookUp(base: string): Promise<LdapEntry | undefined> {
    const attributes = [...this.#userAttributes, 'member', 'uniqueMember', 'memberUid']
    return (await this.#search({ base, scope: 'base', filter: '(objectClass=*)', attributes }))[0]
  }

  #loginsOf(entry: LdapEntry): string[] {
    return (entry.get(this.#file['login-attribute'].toLowerCase()) ?? []).map((login) => login.toLowerCase())
  }

  #withLogin(login: string): LdapEntry | undefined {
    const [entry, other] = this.#byLogin.get(login.toLowerCase()) ?? []
    if (other) throw failure(`the login ${login} belongs to both ${nameOf(entry!)} and ${nameOf(other)}`)
    return entry
  }

  #userOf(entry: LdapEntry): LdapUser {
    const logins = this.#loginsOf(entry)
    const idAttribute = this.#file['id-attribute']?.toLowerCase()
    if (idAttribute !== undefined) return { login: logins[0]!, memberIds: entry.get(idAttribute) ?? [] }
    const listed = logins.flatMap((login) => this.#listed.get(login) ?? [])
    for (const [login] of listed) {
      const holder = this.#withLogin(login)
      if (!holder || nameOf(holder) !== nameOf(entry))
        throw failure(`${nameOf(entry)} has the login ${login} from \`users\`, but is not below \`base\``)
    }
    return { login: listed[0]?.[0] ?? logins[0]!, memberIds: listed.map(([, id]) => id) }
  }
}

/** An account may also be its user's private group. */
function isGroupEntry(entry: LdapEntry): boolean {
  const has = (pattern: RegExp): boolean => (entry.get('objectclass') ?? []).some((name) => pattern.test(name))
  return has(/^(posixGroup|group|groupOf\w+)$/i) && !has(/^posixAccount$/i)
}

/** RFC 4519 demands a member in these classes, so a reply without one may have left them out. */
function hidesMembers(group: LdapEntry): boolean {
  const needsMember = (group.get('objectclass') ?? []).some((name) => /^groupOf(Unique)?Names$/i.test(name))
  return needsMember && !group.has('member') && !group.has('uniquemember')
}

/** Returns the names that a group lists. An empty one is a placeholder, since the schema demands a member. */
function membersOf(group: LdapEntry): string[] {
  const unique = (group.get('uniquemember') ?? []).map((name) => name.replace(/#'[01]*'B$/, ''))
  return [...(group.get('member') ?? []), ...unique].filter((name) => name !== '')
}

function nameOf(entry: LdapEntry): string {
  return entry.get('dn')![0]!.toLowerCase()
}

function failure(message: string): RoostError {
  return new RoostError('LDAP_FAILED', oneLine(message))
}
