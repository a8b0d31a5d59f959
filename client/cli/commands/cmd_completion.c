/* cairn completion: scripts for the shells. Each passes the words of the line to "cairn __complete" (complete.c), and
 * offers files if that prints nothing. */
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"

/* bash splits words at : and =, and replaces only the last piece. Any client can name a group, so names are quoted and
 * never expanded. */
static const char bash[] = "_cairn()\n"
                           "{\n"
                           "    local words=() word before=\n"
                           "    for word in \"${COMP_WORDS[@]:1:COMP_CWORD}\"; do\n"
                           "        if [[ -n $before && ($word = [:=] || $before = [:=]) ]]; then\n"
                           "            words[-1]+=$word\n"
                           "        else\n"
                           "            words+=(\"$word\")\n"
                           "        fi\n"
                           "        before=$word\n"
                           "    done\n"
                           "    before=${words[-1]%\"$2\"}\n"
                           "    COMPREPLY=()\n"
                           "    while IFS=$'\\t' read -r word _; do\n"
                           "        printf -v word %q \"${word#\"$before\"}\"\n"
                           "        COMPREPLY+=(\"$word\")\n"
                           "    done < <(\"${1/#\\~/$HOME}\" __complete \"${words[@]}\" 2>/dev/null)\n"
                           "}\n"
                           "complete -o default -F _cairn cairn\n";

static const char zsh[] = "#compdef cairn\n"
                          "_cairn()\n"
                          "{\n"
                          "    local -a offers\n"
                          "    offers=(${(f)\"$(${~words[1]} __complete \"${(@Q)words[2,CURRENT]}\" 2>/dev/null)\"})\n"
                          "    offers=(${offers//\\\\/\\\\\\\\})\n"
                          "    offers=(${${offers//:/\\\\:}/$'\\t'/:})\n"
                          "    if (($#offers)); then _describe cairn offers; else _files; fi\n"
                          "}\n"
                          "if [[ $funcstack[1] = _cairn ]]; then _cairn; else compdef _cairn cairn; fi\n";

static const char fish[] = "function __cairn_offers\n"
                           "    set -l words (commandline -opc)\n"
                           "    set -l current (commandline -ct)\n"
                           "    set -g __cairn_offers ($words[1] __complete $words[2..] \"$current\" 2>/dev/null)\n"
                           "    set -q __cairn_offers[1]\n"
                           "end\n"
                           "complete -c cairn -n __cairn_offers -f -a '$__cairn_offers'\n";

static int run_completion(struct cli *cli, const struct command *command, int argc, char **argv)
{
    static const char *const shells[][2] = {{"bash", bash}, {"zsh", zsh}, {"fish", fish}};
    int first;
    int rv = cli_parse(cli, command, argc, argv, NULL, &first);

    if (rv >= 0) {
        return rv;
    }
    for (size_t i = 0; first == argc - 1 && i < sizeof shells / sizeof shells[0]; i++) {
        if (strcmp(argv[first], shells[i][0]) != 0) {
            continue;
        }
        if (cli->json) {
            json_print(json_pack("{s:s, s:s}", "shell", shells[i][0], "script", shells[i][1]));
        } else {
            fputs(shells[i][1], stdout);
        }
        return EXIT_OK;
    }
    return cli_usage(command, "which shell? Give bash, zsh or fish");
}

const struct command command_completion = {
    .name = "completion",
    .summary = "Print the completion script for bash, zsh or fish",
    .operands = "SHELL",
    .examples = "  cairn completion bash > ~/.local/share/bash-completion/completions/cairn\n"
                "  cairn completion zsh > \"${fpath[1]}/_cairn\"\n"
                "  cairn completion fish > ~/.config/fish/completions/cairn.fish\n",
    .notes =
        "It completes commands, options, and the names of topics, groups and profiles. The Debian package installs "
        "all three scripts.",
    .run = run_completion,
};
