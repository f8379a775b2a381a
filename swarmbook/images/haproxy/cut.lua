-- Cuts the sessions to a member that is down. HAProxy's own `on-marked-down shutdown-sessions` does it at once, and to those that are still
-- being connected as well: such a client is forgotten (3.0.11: a shutdown that is forced freezes the stream) and waits until it gives up.
-- So this waits for as long as an attempt to connect and the pause after it can take; a member that is down is given no new ones.
-- Where the member's agent has said itself that it is not right (503), its machine lives, and connects at once: that is soon over.
-- One that is silent, or whose agent does not know (504), may just be short of CPU. While no other is right, a client would gain nothing by
-- coming again, and the silent one may go on: so its sessions stay until another is right, or until it has been silent for long.
local wait_ms, alive_ms, silent_ms, step_ms = 1200, 100, 10000, 50
local idle_ms = 250  -- between two looks while there is no session to cut

local function is_down(status)  -- MAINT: its name has been gone for minutes, so it is not asked any more
    return status:sub(1, 4) == "DOWN" or status:sub(1, 5) == "MAINT"
end

-- Whether a member is up and its agent has said so: one whose address was found just now counts as up before it was asked. hold.lua calls it.
function one_is_right(servers)
    for _, server in pairs(servers) do
        if server:get_addr() ~= "<unknown>" then
            local stats = server:get_stats()
            if stats.status:sub(1, 2) == "UP" and (stats.check_status or ""):find("L7OK") then
                return true
            end
        end
    end
    return false
end

core.register_task(function()
    local down_ms = {}
    while true do
        local servers = core.backends["members"].servers
        local in_use = false
        for name, server in pairs(servers) do
            -- Most places are free, and to ask for more than the sessions takes four times as long.
            local stats = server:get_cur_sess() > 0 and server:get_stats()
            in_use = in_use or stats
            if stats and is_down(stats.status) then
                local for_ms, says_so = (down_ms[name] or 0) + step_ms, stats.check_code == 503
                if says_so and for_ms >= alive_ms or for_ms >= silent_ms or for_ms >= wait_ms and one_is_right(servers) then
                    server:shut_sess()
                    for_ms = 0
                end
                down_ms[name] = for_ms
            else
                down_ms[name] = 0
            end
        end
        core.msleep(in_use and step_ms or idle_ms)
    end
end)
