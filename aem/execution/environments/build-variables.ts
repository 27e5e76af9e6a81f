type Variables = Readonly<Record<string, string>>

/** Variables that configure the installers, their network access, and the compilers that they run. */
const SETTINGS =
  /^((UV|PIP|CMAKE|CONDA_OVERRIDE|SETUPTOOLS_SCM)_\w+|(CONDA|MAMBA)_(CHANNEL\w+|OFFLINE|SSL_VERIFY)|CC|CXX|FC|(C|CPP|CXX|F|LD)FLAGS|CUDA_HOME|MAX_JOBS|SSL_CERT_(FILE|DIR)|(REQUESTS|CURL)_CA_BUNDLE|(HTTPS?|ALL|NO)_PROXY|(https?|all|no)_proxy)$/

/**
 * Returns the variables of a job that reach its build: the installers' settings, and those that its files refer to. Other
 * variables are left out so that they need not be part of the cache key.
 */
export function jobSettings(variables: Variables, referenced: readonly string[] = []): Variables {
  const entries = Object.entries(variables).filter(([name]) => SETTINGS.test(name) || referenced.includes(name))
  return Object.fromEntries(entries.toSorted(([one], [other]) => (one < other ? -1 : 1)))
}

/** The daemon's variables that other members' builds may see, unless they contain a login. */
const SITE_SETTINGS =
  /_PROXY$|^SSL_CERT_|_CA_BUNDLE$|_(INDEX|INDEX_URL|FIND_LINKS|MIRROR|OFFLINE|CHANNELS|CHANNEL_ALIAS|TLS|CERTS?|DOWNLOADS)$/i

/** Returns the daemon's mirror, proxy and certificate settings. Only the daemon's own user gets credentials. */
export function nodeSettings(env: NodeJS.ProcessEnv, { isOwnUser }: { readonly isOwnUser: boolean }): Variables {
  const settings = Object.entries(jobSettings(env as Variables))
  return Object.fromEntries(
    settings.filter(([name, value]) => isOwnUser || (SITE_SETTINGS.test(name) && !/[@?]|\/t\//.test(value))),
  )
}
