-- Closes the sessions to a member that is down. HAProxy's `on-marked-down shutdown-sessions` acts immediately, even on
-- sessions that are still connecting. In HAProxy 3.0.11 that freezes the stream, and the client hangs until it times
-- out. This task therefore waits for one connection attempt and the pause after it. A member that is down gets no new
-- sessions.
--
-- If the member's agent reports 503, its machine is up and accepts connections immediately, so a short wait is enough.
-- A member that does not respond, or whose agent reports 504 (unknown), may only be short of CPU and may recover.
-- Reconnecting does not help its clients unless another member is healthy. Its sessions therefore stay open until
-- another member is healthy, or until it has been unresponsive for a long time.
local wait_ms, alive_ms, silent_ms, step_ms = 1200, 100, 10000, 50
local idle_ms = 250  -- the polling interval while there are no sessions

local function is_down(status)  -- MAINT: its name has not resolved for minutes, so checks have stopped
    return status:sub(1, 4) == "DOWN" or status:sub(1, 5) == "MAINT"
end

-- The server slots, by name. Iterating over HAProxy's own list would create an object for each slot every time.
-- hold.lua and keep.lua also use this table.
slots = {}
core.register_init(function()
    for name, server in pairs(core.backends["members"].servers) do
        slots[name] = server
    end
end)

-- Whether any member is up and has passed a check. A newly resolved member counts as up before its first check.
-- hold.lua also calls this function.
function any_healthy()
    for _, server in pairs(slots) do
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
        local in_use = false
        for name, server in pairs(slots) do
            -- Most server slots are unused, and get_stats takes four times as long as get_cur_sess.
            local stats = server:get_cur_sess() > 0 and server:get_stats()
            in_use = in_use or stats
            if stats and is_down(stats.status) then
                local for_ms, agent_refuses = (down_ms[name] or 0) + step_ms, stats.check_code == 503
                if agent_refuses and for_ms >= alive_ms or for_ms >= silent_ms or for_ms >= wait_ms and any_healthy() then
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
