// @ts-nocheck
// Rewords the daemon's hints for a form. They are written for gd2 and REST, whose flags no form has.

const REST_REMARK = / \((over REST|in a shell)[^)]*\)/g;
const OTHER_FLAG = /,? or --[a-z-]+[^,;.]*/g;
const CREATE_EXAMPLE = /: (gd2 )?volume create NAME.*/;
const ADD_FORCE = /\b(say|add|use) `?force\b`?|(?<=: )force\b/gi;

// A whole command can be typed as it is, so a clause that has one stays.
const needs_command_line = (clause) => !clause.includes("gd2 ") && (/ --[a-z-]+(?![\w=-])/.test(clause) || clause.includes("reset-brick"));

// `has_force` says whether the form has the checkbox "Force".
export function form_hint(hint, has_force) {
  const shortened = hint.replace(REST_REMARK, "").replace(OTHER_FLAG, "").replace(CREATE_EXAMPLE, "");
  const clauses = shortened.split(/(?=[;.] )/).filter((clause) => !needs_command_line(clause));
  const text = clauses.join("").replace(/^[;.] |\.$/g, "");
  return text.replace(ADD_FORCE, has_force ? "tick “Force”" : "run the `gd2` command with `force`");
}
