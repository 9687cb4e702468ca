%% n1 keeps each value in a file, and the other servers call it through distributed Erlang.
-module(server).
-export([start/0, perform/1]).

start() ->
    spawn(fun() ->
        {ok, Listener} = gen_tcp:listen(8080, [{packet, line}, {active, false}, {reuseaddr, true}]),
        accept(Listener)
    end).

accept(Listener) ->
    {ok, Socket} = gen_tcp:accept(Listener),
    spawn(fun() ->
        {ok, Line} = gen_tcp:recv(Socket, 0),
        Value = erpc:call('server@10.0.0.1', server, perform, [string:lexemes(Line, " \n")]),
        gen_tcp:send(Socket, [Value, "\n"]),
        gen_tcp:close(Socket)
    end),
    accept(Listener).

perform([Key, Value]) ->
    ok = file:write_file("/data/" ++ Key, Value),
    Value;
perform([Key]) ->
    case file:read_file("/data/" ++ Key) of
        {ok, Value} -> Value;
        {error, enoent} -> ""
    end.
