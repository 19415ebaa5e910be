// @ts-nocheck
// The logged-in user. Pages offer only the actions that this user may take, and the daemon enforces that.

const ROLES = ["viewer", "operator", "admin"];
let me = null;

/** @returns {{user: string, role: string, volume: string}} */
export const here = () => me;
export const log_in_as = (session) => { me = session; };

// Pass `whole` for an action that is not limited to one volume.
export const may = (role, whole = false) => ROLES.indexOf(me.role) >= ROLES.indexOf(role) && !(whole && me.volume);
