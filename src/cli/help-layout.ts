/** Lays out the help of a command whose subcommands are listed under several headings. */
import { Help, type HelpConfiguration } from 'commander';

/**
 * Lists the groups with these headings as a single `Commands:` section, because tools that parse
 * the help look for that heading. Those tools stop at an empty line, so the lines between groups
 * contain a space.
 */
export function groupedCommands(headings: readonly string[]): HelpConfiguration {
  return {
    formatItemList: (heading, items) => {
      if (!headings.includes(heading)) return items.length === 0 ? [] : [heading, ...items, ''];
      const before = heading === headings[0] ? ['Commands:'] : [];
      return [...before, ` ${heading}`, ...items, heading === headings.at(-1) ? '' : ' '];
    },
  };
}

/** Moves the `Commands:` section above `Options:`, for a command with a long list of options. */
export const commandsFirst: HelpConfiguration = {
  formatHelp: (command, helper) =>
    Help.prototype.formatHelp
      .call(helper, command, helper)
      .replace(/^(Options:\n.*?\n)\n(Commands:\n.*)/ms, '$2\n$1'),
};
