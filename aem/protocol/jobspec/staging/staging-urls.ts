export const URL_CHARS_MAX = 2_048

/**
 * Matches a web URL without credentials, since every member can see the URL of a failed download. The node that fetches
 * it does the full parsing.
 */
export const WEB_URL = /^https?:\/\/[^\s/?#@\\]+([/?#]\S*)?$/i
/** Matches an SFTP URL without a password. */
export const SFTP_URL = /^sftp:\/\/([^\s/?#@:\\]+@)?[^\s/?#@\\]+\/[^?#\t\r\n]*$/i
/** Matches an FTP URL without a password, and without characters that would end a command. */
export const FTP_URL = /^(?!.*%0[0ad])ftp:\/\/([^\s/?#@:\\]+@)?[^\s/?#@\\]+\/[^?#\\\t\r\n]*$/is
/** Matches the URL of a file on the submit node. */
export const FILE_URL = /^file:\/\/\/[^?#\\\t\r\n]*$/i

export const EXPECTED_URL = 'an https:, http:, sftp:, ftp: or file:/// URL without credentials (see `stage.logins`)'
export const OTHER_SCHEMES = 'map other schemes in the setting `plugins.aem.uris`'

export function isStagingUrl(url: string): boolean {
  return WEB_URL.test(url) || isFileServerUrl(url) || FILE_URL.test(url)
}

/** Checks whether a URL names a server with directories, which a worker reaches through the file plugin. */
export function isFileServerUrl(url: string): boolean {
  return SFTP_URL.test(url) || FTP_URL.test(url)
}

/** Returns `HOST` or `HOST:PORT` in lower case, or an empty string if the URL names no server. */
export function serverOf(url: string): string {
  return /^\w+:\/\/(?:[^/?#]*@)?([^/?#]*)/.exec(url)?.[1]?.toLowerCase() ?? ''
}

/** Removes the credentials and the query string, which often holds a secret, from a URL. */
export function publicUrl(url: string): string {
  return /^https?:\/\//i.test(url) ? url.replace(/[?#].*/s, '').replace(/^(\w+:\/\/)[^/]*@/, '$1') : url
}

/** Returns the URL of a file in the directory at `url`. */
export function urlBelow(url: string, name: string): string {
  const path = isStagingUrl(url) ? name.split('/').map(encodeURIComponent).join('/') : name
  return `${url.replace(/\/$/, '')}/${path}`
}
