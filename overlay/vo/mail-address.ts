/** Matches an email address or a local user name. It cannot start a command-line option or end a mail header. */
export const MAIL_ADDRESS = /^[\w.+%=~][\w.+%=~-]*(@[A-Za-z0-9][A-Za-z0-9.-]*)?$/
